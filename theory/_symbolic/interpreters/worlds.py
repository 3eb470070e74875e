"""Which world reads a step under given assumptions."""

from verify_rates.theory._symbolic.assumptions.setting import Matrix, Setting
from verify_rates.theory._symbolic.interpreters.mean_square import MeanSquareWorld
from verify_rates.theory._symbolic.interpreters.modes import ModesWorld
from verify_rates.theory._symbolic.interpreters.noise import RandomWorld
from verify_rates.theory._symbolic.interpreters.separate_workers import ApartWorld
from verify_rates.theory._symbolic.interpreters.worker_groups import GroupWorld
from verify_rates.theory._symbolic.interpreters.world import PepWorld


def world_of(
    setting: Setting, *, centred: bool = True, whole: bool = False, coefficients: Matrix | None = None
) -> PepWorld:
    """The world that a setting needs.  The options are attributes of every world."""
    return _class_of(setting)(setting, centred=centred, whole=whole, coefficients=coefficients)


def _class_of(setting: Setting) -> type[PepWorld]:
    if setting.groups:
        return GroupWorld
    if setting.apart:
        return ApartWorld
    if setting.eigenvalues:
        return ModesWorld
    if setting.mean_square:
        return MeanSquareWorld
    return RandomWorld if setting.random else PepWorld
