"""The private files and folders of 1.3.0 that were renamed.  Many were public once, and pickles name them."""

# A folder, by its name in 1.3.0 -> its files, as "old=new".
FILES = {
    "problems": (
        "_accumulated=_gradient_accumulation _known=_known_constants _identity=_digest _minimise=_minimisers "
        "_tasks=_default_tasks _slopes=_finite_differences"
    ),
    "problems._data": "remembered=file_cache sharded=sharded_problem account=usage_report",
    "problems._kernels": "accumulated=gradient_accumulation counts=sample_counts",
    "problems._torch": (
        "plain=reference_loop watched=call_recorder nested=nested_tensors forms=batch_formats "
        "differences=gradient_check draws=random_state"
    ),
    "proofs_check._checker": "decreasing=decreasing_steps in_formulas=symbolic_inequalities",
    "proofs_check._checker.algebra": "definite=definiteness",
    "proofs_check._checker.conditions": "declared=declaration",
    "proofs_check._checker.steps": (
        "assumed=assumption_clauses directed=directed_graphs fading=fading_sums known=builtin_operators "
        "running=script_interpreter stated=stated_conditions summed=summed_round squares=adam_quotient"
    ),
    "proofs_check._listing": "alone=standalone_check",
    "proofs_check._writers": (
        "exactly=rational_multipliers expecting=random_step averaging=random_run flat=flat_directions "
        "stating=theorem_fields guess=formula_fit squares=adam_fields"
    ),
    "solvers": (
        "_kept=_method_snapshot _own=_user_errors _inferred=_start_and_rounds _unused=_unused_arguments "
        "_kinds=_step_inspection _traits=_word_traits"
    ),
    "solvers._engine": (
        "compiled=numba_engine named=sum_operations streamed=streaming_engine choice=engine_choice "
        "by_tensor=tensor_operations ages=staleness"
    ),
    "solvers._engine.compiler": "untraced=untraced_steps",
    "solvers._kernels": "kept=kernel_cache turns=locks own_kernels=user_kernels lanes=simd_vectors cache=cache_keys",
    "solvers._operators": "declared=declaration built_in=builtin_operators",
    "solvers._readers": "reading=linear_method scripted=scripted_gradients",
    "solvers._traced": "outside=side_effects clock=time_dependence",
    "_arguments": "ignored=ignored_arguments",
    "_browse": "printed=entry_labels readings=applicability",
    "_compare": "ahead=prefetch arrived=staleness_summary along_trace=trace_comparison words=number_formats",
    "_compare.answer": "short=short_answer",
    "_compare.question": "recording=bandwidth_trace control=deco_options errors=error_measures",
    "_compare.runs": (
        "controlled=deco_controller scheduled=schedule_tuner asynchronous=asynchronous_costs own_task=task_adaptation "
        "growth=divergence tuning=step_size_search"
    ),
    "_compare.theory": "bounded=bounded_method hard=hard_tasks predicted=prediction",
    "_guaranteed": "claimed=claim_bounds measured=measured_constants",
    "_pages": "proved=proved_bounds sampled=worker_sampling compare=page_diff write=page_writer words=claim_markdown",
    "_pages.experiment": "stored=stored_results opening=opening_race",
    "_plots": "restyle=style_overrides",
    "_support": (
        "ignored=ignored_warning later=lazy_imports plain=plain_data rounded=significant_digits climb=line_search"
    ),
    "_work": "kept=result_cache shared=process_pool stamps=fingerprints",
    "checks": "_beyond_the_search=_search_limits _parcels=_task_parcels _theorems=_tightness_table",
    "checks._attacks": "chosen=default_points reading=order_semantics varied=tested_symbols",
    "checks._attacks.growth": (
        "compared=comparison_claims needs=needed_constant stepwise=stepwise_growth unbounded=unbounded_growth"
    ),
    "checks._attacks.points": "tried=point_trials",
    "checks._attacks.quantified": "allowed=admissibility",
    "checks._attacks.small_problems": "joined=joint_finding",
    "checks._base": (
        "ignored=ignored_symbols allowance=work_budget trust=declaration_checks meanings=ambiguous_symbols "
        "bowls=plane_functions"
    ),
    "checks._base.pieces": "assumed=assumption_constants",
    "checks._by_theorem": "reading=claim_as_rate tuned=step_size_existence",
    "checks._by_worst_case": "exact=exact_evidence noisy=noisy_claims",
    "checks._programs.searching": "local=local_search",
    "checks.reports": "_short=_short_answer _tried=_coverage _standing=_attribution",
    "checks.reports._counterexamples": "stated=claim_data written=text_and_script",
    "cli._common": "measured=quantity_options waiting=status_line meanings=row_legends",
    "theory": "_assumed=_paper_assumptions _own_terms=_user_terms",
    "theory._choose": (
        "door=plan largest=largest_step local=local_search robust=robust_settings pace=step_times "
        "lengths=local_step_ranges"
    ),
    "theory._formulas": "reading=symbolic_round scripted=round_inequalities written=formula_text work=work_budget",
    "theory._inputs": "bends=nonlinear_links measured=link_fit labels=log_prefixes",
    "theory._letters": (
        "own=paper_notation printed=printed_theorem evaluate=evaluation of_claims=claim_parser "
        "counts=iteration_counts workers=worker_constants told=result_base"
    ),
    "theory._lyapunov": "worth=trivial_bounds gate=checker_gate",
    "theory._lyapunov.find_theorem": "vanishing=vanishing_terms clock=time_budget",
    "theory._lyapunov.lemmas": "writing=certificate_fields",
    "theory._lyapunov.noiseless": "named=named_features",
    "theory._lyapunov.numerical": "verified=verified_contraction lower_end=lower_bounds",
    "theory._lyapunov.proof": "forced=forced_zeros",
    "theory._lyapunov.prove_theorem": "linear=linear_forms simplify=simplification",
    "theory._lyapunov.rounds": (
        "fading=stale_models in_flight=queue_sums summed=summed_round written=round_scripts gains=graph_constants"
    ),
    "theory._lyapunov.state_theorem": (
        "accepted=checker_verdict decreasing=decreasing_steps kept=theorem_cache short=short_answer "
        "read_back=text_parser"
    ),
    "theory._quadratic": "alike=identical_workers halves=two_group_moments",
    "theory._quadratic.forced": "linear=deterministic_errors",
    "theory._quadratic.prediction": "reading=linear_step",
    "theory._sdp": "facial=facial_reduction verify=verified_bounds",
    "theory._seconds": "best=best_time claimed=claim_law proved=theorem_law network=step_price",
    "theory._symbolic": "assemble=assembly idle=idle_vectors",
    "theory._symbolic.interpreters": (
        "apart=separate_workers grouped=worker_groups initial=initial_conditions operating=nonlinear_operations "
        "past=draw_dependence"
    ),
    "theory._symbolic.reachable": "ahead=lookahead rest=fixed_point reach=invariants",
    "theory._symbolic.scripts": "directed=directed_graphs stating_writer=condition_writer",
    "theory._symbolic.vectors": "named=statement_names",
    "theory._theorems": "unrolled=unrolled_delay common=shared_settings line=scalar_runs",
    "theory._timeline": (
        "shared=shared_links in_letters=symbolic_timeline lettered_round=symbolic_round walk=critical_events"
    ),
    "theory._timeline.tasks": "load=message_sizes",
    "theory._worst_case": "ends=two_bounds narrower=lower_bounds random_ends=random_bounds of_calls=call_assumptions",
    "theory.protocols": "_restated=_restated_steps",
}
# A folder stands before the one that holds it.
FOLDERS = {
    "checks._programs.running": "checks._theorem_functions.execution",
    "checks._programs.searching": "checks._theorem_functions.search",
    "checks._programs": "checks._theorem_functions",
    "checks._attacks.quantified": "checks._attacks.quantifiers",
    "solvers._readers.compared": "solvers._conformance.comparison",
    "solvers._readers": "solvers._conformance",
    "solvers._traced": "solvers._tracing",
    "_guaranteed": "_guarantees",
    "_compare.question": "_tuning.question",
    "_compare.runs": "_tuning.runs",
    "_compare.theory.prediction": "_tuning.prediction",
    "theory._letters": "theory._notation",
    "theory._choose": "theory._planning",
    "theory._formulas": "theory._closed_forms",
    "theory._theorems": "theory._tightness",
    "theory._seconds": "theory._time_complexity",
    "theory._inputs": "theory._measurements",
    "theory._quadratic.forced": "theory._quadratic.lower_bounds",
    "theory._lyapunov.readable": "theory._lyapunov.proof_text",
    "theory._lyapunov.long": "theory._lyapunov.long_rounds",
}
