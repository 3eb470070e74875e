"""A fingerprint loads nothing that a library would load only on demand."""

from verify_rates.solvers._tracing.side_effects import fingerprint, of_library


class Lazy(dict):
    def __getitem__(self, key):
        raise AssertionError(f"{key} was loaded")


def test_a_lazy_table_counts_by_what_it_has_stored():
    table = Lazy(model="first")

    def lookup(name):
        return table[name]

    before = fingerprint(lookup)
    table["model"] = "second"
    changed = fingerprint(lookup)
    table.fallback = "third"
    assert len({before, changed, fingerprint(lookup)}) == 3


def test_an_installed_file_is_a_library_in_any_folder(tmp_path):
    (tmp_path / "zoo-1.0.dist-info").mkdir()
    (tmp_path / "zoo-1.0.dist-info/RECORD").write_text("zoo/models.py,sha256=0,1\n")
    assert of_library(str(tmp_path / "zoo/models.py"))
    assert not of_library(str(tmp_path / "mine.py"))
