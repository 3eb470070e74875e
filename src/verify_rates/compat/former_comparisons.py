"""The constants with which the papers' files of release 1.0 declared their comparisons.  Nothing of ours reads them."""

OF_THE_PAPERS: dict[str, dict[str, object]] = {
    "theory.papers.ab_training": {
        "COMPARED": {
            "methods": ("ab_training(H=1500, full=300, cutoff=0.15, group=4, warmup=300)", "gd"),
            "problem": "logistic(data=digits_squares, lam=0.0002, batch=8)",
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "A rank cut drops small singular values, while the accuracy here is that of the whole model.",
    },
    "theory.papers.absolute_compression": {
        "COMPARED": {
            "methods": ("ec_sgd(compressor=hard_threshold(lam=0.01))", "ef_sgd(compressor=topk:10%)", "gd"),
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
    },
    "theory.papers.acco": {
        "COMPARED": {
            "methods": ("acco_adam(beta=0.9, theta=0.95)", "adam(theta=0.95)"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
    },
    "theory.papers.adaptive_dfl": {
        "COMPARED": {
            "methods": (
                "unequal_local_sgd(H=4, slow=2, K=2, scaled=0)",
                "unequal_local_sgd(H=4, slow=4, K=2, scaled=0)",
            ),
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
        "TITLES": ("Unequal local steps", "Equal local steps"),
        "REMARK": "With equal steps, the fast workers take as few as the slow ones, and wait for the rest of "
        "the round. The unequal steps are our reconstruction, and not the paper's method; they "
        "reweight the workers.",
    },
    "theory.papers.aet_sgd": {
        "COMPARED": {
            "methods": ("aet_sgd(growth=10, warmup=12250, H=490, decay=0.01)", "gossip_sgd"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 5,
            "topology": "ring",
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "This is our model of the released code, with its schedule of rounds. It says nothing against"
        " the paper.",
    },
    "theory.papers.co2": {
        "COMPARED": {
            "methods": ("co2(H=48, alpha=1, beta=0.5, tau=1, limit=1)", "slowmo(H=48, beta=0.5)", "gd"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"methods": "co2(H=48, beta=0.5, tau=1)", "worst_case": True},
        "TITLES": ("CO2", "SlowMo", "SGD", "CO2 without clipping"),
        "PAPERS_BOUND": {
            "methods": "co2(H=48, beta=0.5, tau=1)",
            "worst_case": True,
            "claim": "co2.1",
            "problem": "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
        },
    },
    "theory.papers.cocoa": {
        "ON_THE_DIGITS": {
            "methods": ("cocoa(ridge=0.0002)", "gd"),
            "problem": "logistic(data=digits_squares, lam=0.0002, batch=8)",
        },
        "COMPARED": {
            "methods": ("cocoa(ridge=0.0002)", "gd"),
            "problem": "logistic(data=digits_squares, lam=0.0002, batch=8)",
            "workers": 8,
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
        "NOT_DRAWN": "we know its rates only from memory",
    },
    "theory.papers.cold": {
        "COMPARED": {
            "methods": ("cold(eta=0.1, compressor=topk:25%)", "nids", "choco_sgd(compressor=topk:25%)"),
            "topology": "ring",
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
        "NOT_DRAWN": "the abstract promises a linear rate, and we lack its factor and its step size",
    },
    "theory.papers.deco": {
        "COMPARED": {
            "methods": ("dd_ef_sgd(compressor=topk)", "ef_sgd", "gd"),
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
        },
        "NOT_DRAWN": "a description quotes one factor of the theorem, and the rest we only recall",
    },
    "theory.papers.decoupled_diloco": {
        "COMPARED": {
            "methods": ("decoupled_diloco(H=24, parts=24, tau=2, alpha=0.7, beta=0.9)", "adam(theta=0.95)"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        }
    },
    "theory.papers.demo": {
        "COMPARED": {
            "methods": ("demo_sign(beta=0.999, alpha=0.2, compressor=dct_topk(k=8, chunk=4096))", "adam(theta=0.95)"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "NOT_DRAWN": "a description gives the order O(1/sqrt(T)) + O(1/sqrt(N)) for N workers, but not how it "
        "depends on the problem or on the compression",
    },
    "theory.papers.dgc": {
        "COMPARED": {
            "methods": ("dgc(beta=0.9, compressor=topk:0.1%)", "sgd_momentum(beta=0.9)"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
    },
    "theory.papers.dpsgd": {
        "COMPARED": {
            "methods": ("delayed_sgd", "gd"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
        },
        "PAPERS_BOUND": {
            "claim": "dpsgd.1.averaged",
            "methods": "dd_ef_sgd",
            "problem": "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            "delta": 1,
        },
    },
    "theory.papers.gtopk": {
        "COMPARED": {
            "methods": ("gtopk(compressor=topk:0.1%)", "ef_sgd(compressor=topk:0.1%)", "gd"),
            "problem": "logistic(data=digits_squares, lam=0.0002, batch=8)",
            "workers": 32,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "NOT_DRAWN": "a description of the companion paper gives the assumption of its theorem, but no formula",
    },
    "theory.papers.het": {
        "COMPARED": {
            "methods": ("het(pull=100, push=100)", "gd", "het(pull=2, push=2)"),
            "problem": "embedding(batch=8)",
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "The paper's staleness of 100 is meant for long runs. On this small table, SGD needs far "
        "fewer steps than that.",
        "NOT_DRAWN": "its bound (10) is about an auxiliary sequence that no worker computes, and its Theorem 1 "
        "gives no constant",
    },
    "theory.papers.lasgd": {
        "COMPARED": {
            "methods": ("lasgd", "gossip_sgd", "gd"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        }
    },
    "theory.papers.loscar": {
        "COMPARED": {
            "methods": (
                "loscar_unequal(H=8, Q=4, slow=2, N_slow=2, Q_slow=2, compressor=randk:10%)",
                "unequal_local_sgd(H=8, slow=2, K=4, scaled=0)",
            ),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "TITLES": ("LOSCAR-SGD", "Local SGD"),
        "REMARK": "In both methods, two workers are half as fast as the others.",
        "NOT_DRAWN": "a description says which terms the theorem has, but gives no formula",
    },
    "theory.papers.lupa": {
        "COMPARED": {
            "methods": ("local_sgd(H=91)", "local_sgd(H=5)", "gd"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8, shards=copies)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8, shards=copies)",
            ),
            "workers": 4,
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
        },
        "PAPERS_BOUND": {
            "claim": "lupa.2",
            "methods": "local_sgd(H=91)",
            "problem": "logistic(data=digits_squares, lam=0.0002, batch=8, shards=copies)",
        },
    },
    "theory.papers.matcha": {
        "COMPARED": {
            "methods": ("gossip_sgd",),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "topology": "random_matchings(graph=matcha8, p=0.5)",
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
        "TITLES": ("MATCHA", "Gossip on all links"),
        "NOT_DRAWN": "we know its theorem only from memory",
        "BASELINE": {"methods": "gossip_sgd", "topology": "matcha8"},
    },
    "theory.papers.mergecomp": {
        "COMPARED": {
            "methods": ("ef_sgd(compressor=scaled_sign)", "gd"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
        },
        "PAPERS_BOUND": {
            "claim": "mergecomp.2",
            "methods": "ef_sgd(compressor=scaled_sign)",
            "problem": "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
        },
    },
    "theory.papers.mt_dao": {
        "COMPARED": {
            "methods": ("mt_dao(beta_1=0.999, omega_1=0.5, K_x=32, K_1=32, K_2=32, K_v=32)", "adam"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"methods": "mt_dao_sgdm(beta_1=0.999, omega_1=0.5, p_x=0.03125, p_1=0.03125, p_2=0.03125)"},
        "REMARK": "The paper's theorem is about MT-DAO-SGDM, which neither clips nor divides by a root.",
        "PAPERS_BOUND": {
            "methods": "mt_dao_sgdm(beta_1=0.999, omega_1=0.5, p_x=0.03125, p_1=0.03125, p_2=0.03125)",
            "claim": "mt_dao.1",
            "problem": "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            "worst_case": True,
        },
    },
    "theory.papers.oldsgd": {
        "COMPARED": {
            "methods": ("oldsgd(H=4)", "gossip_sgd", "local_sgd(H=4)"),
            "topology": "ring",
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "OUR_BOUND": {"worst_case": True},
    },
    "theory.papers.resource_allocation": {
        "COMPARED": {
            "methods": ("resource_agent(compressor=logarithmic(step=0.2))", "resource_agent(compressor=identity)"),
            "problem": "logistic(lam=0.01, shards=label)",
            "workers": 8,
            "topology": "ring",
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "TITLES": ("Quantised allocation", "Exact allocation"),
    },
    "theory.papers.saef": {
        "METHODS": ("saef(P=20, beta=0.9, compressor=topk:5%)", "ef_sgd(compressor=topk:5%)", "sgd_momentum(beta=0.9)"),
        "COMPARED": {
            "methods": (
                "saef(P=20, beta=0.9, compressor=topk:5%)",
                "ef_sgd(compressor=topk:5%)",
                "sgd_momentum(beta=0.9)",
            ),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "Weight decay is left out, because the problems have their own ridge and more would move "
        "their minimiser.",
        "OUR_BOUND": {"methods": "saef(compressor=topk:5%)", "worst_case": True},
        "TITLES": ("SAEF", "EF-SGD", "SGD with momentum", "SAEF without momentum"),
    },
    "theory.papers.salientgrads": {
        "COMPARED": {
            "methods": ("salientgrads(H=5, compressor=topk:50%)", "local_sgd(H=5)"),
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "SalientGrads minimises over its mask by design, while the accuracy here is that of the whole model.",
    },
    "theory.papers.signsgd_fd": {
        "LARGE_BATCHES": {"problem": "sigmoid(data=digits_squares, lam=0.00005, batch=64)", "target": 0.01},
        "COMPARED": {
            "methods": ("signsgd_fd(warm=100, compressor=sign)", "signsgd_mv", "gd"),
            "problem": "sigmoid(data=digits_squares, lam=0.00005, batch=64)",
            "target": 0.01,
            "workers": 15,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "Nobody attacks in these runs. The batches are larger than on other pages, so that most signs"
        " are right.",
        "NOT_DRAWN": "we know its rate only from memory",
    },
    "theory.papers.slowmo": {"COMPARED": {"methods": ("slowmo(beta=0.5)", "local_sgd", "gd"), "latency": "1ms:1s:4"}},
    "theory.papers.tailopt": {
        "COMPARED": {
            "methods": ("bi2clip(H=4, low=0.001, high=1, low_outer=0.0001, high_outer=1)", "local_sgd(H=4)"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "latency": "1ms:1s:4",
            "formula_seconds": 0,
            "worst_case": False,
        }
    },
    "theory.papers.topk_empirical": {
        "COMPARED": {
            "methods": ("ef_sgd(compressor=topk:1%)", "gd", "ef_sgd(compressor=randk:1%)"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
        }
    },
    "theory.papers.zero_one_adam": {
        "COMPARED": {
            "methods": ("zero_one_adam(beta=0.9, compressor=norm_sign)", "one_bit_adam(warmup=100, eps=0.1)", "adam"),
            "problem": (
                "logistic(data=digits_squares, lam=0.0002, batch=8)",
                "sigmoid(data=digits_squares, lam=0.00005, batch=8)",
            ),
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "formula_seconds": 0,
            "worst_case": False,
        },
        "REMARK": "These runs refresh the second moment in every step, which costs a whole vector. The paper's "
        "schedules make that rare, so the figure leaves out the saving that the paper is about.",
        "NOT_DRAWN": "we know its rate only from memory",
    },
}
