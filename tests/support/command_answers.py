"""The answer of a command, for tests of several folders."""


def asked(*words):
    from click.testing import CliRunner

    from verify_rates.cli import main

    result = CliRunner().invoke(main, [str(w) for w in words])
    return result.exit_code, result.stdout, result.stderr
