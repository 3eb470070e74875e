"""Run the comparisons that the papers declare, and keep their results: python website/comparisons.py [PAPER ...]

``make docs`` then puts them on the pages.
"""

import sys

import verify_rates as vr
from verify_rates.browse.listing import paper_modules
from verify_rates.pages._compared import keep

if __name__ == "__main__":
    declared = {slug: module.COMPARED for slug, module in paper_modules().items() if hasattr(module, "COMPARED")}
    for slug in sys.argv[1:] or declared:
        result = vr.compare(**declared[slug])
        keep(slug, declared[slug], result)
        print(f"{slug}: {result}\n", flush=True)
