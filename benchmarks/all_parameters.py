"""Search the catalogue's claims for proofs for all parameters, and keep their certificates in the package.

    python benchmarks/all_parameters.py PATTERN [PATTERN ...]

Kept certificates that still serve stay as they are.  A claim takes seconds, and at most the time that is set here.
"""

import json
import sys

from verify_rates.checks._by_theorem.scope import KEPT, Source, kept_of, scope_of
from verify_rates.checks._pipeline import select

SECONDS = 300.0  # of CPU time, for one claim


def main(patterns: list[str]) -> None:
    for claim in select(patterns).values():
        old = kept_of(claim)
        scope = scope_of(claim, Source(old, SECONDS * (claim.expect == "holds")))
        for path in old.values():
            path.unlink()
        if scope is None:
            continue
        print(f"{claim.id}: {scope.text}")
        (KEPT / claim.id).mkdir(exist_ok=True)
        for part, certificate in scope.certificates.items():
            text = json.dumps(certificate, separators=(",", ":"))
            (KEPT / claim.id / f"{part}.json").write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1:])
