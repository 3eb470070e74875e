"""A model size that names 8 bits, such as 7B:int8.  Runs that pay for so few bits must also round to them."""

from collections.abc import Mapping

from verify_rates._job.pricing.network import Network
from verify_rates.errors import UsageError
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._wire.formats import Formats
from verify_rates.solvers.method import Method, at
from verify_rates.theory._timeline.transports import DIRECT


def wire_dtype_of(network: Mapping[str, object] | None) -> str | None:
    return None if network is None else Network.of_exchange(network).wire_dtype


def require_rounded(method: Method, hyper: Hyper, network: Network) -> None:
    """Refuse a price of 8 bits for numbers that stay exact.  Only ``direct`` charges each vector's own format."""
    if not network.wire_dtype or network.collective == DIRECT:
        return
    formats = Formats(method, hyper, 8)
    has_messages = not {"compress", "operate"}.isdisjoint(every_word(method, at(hyper, 0)))
    if has_messages or formats.obstacle or any(bits != 8 for bits in formats.dense_bits()):
        raise UsageError(
            f"{method.name} does not round all that it sends to 8 bits; "
            "take the collective direct, which charges its true bits, or a wider format."
        )
