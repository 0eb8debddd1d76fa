"""Plans for large changes, which are made in steps while the controller goes on with other work."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Generic, TypeVar

from pegel.runtime.scheduling.steps import Steps, at_once
from pegel_controller.metadata import MetadataImage

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Draft(Generic[T]):
    """A plan, and the image from before its first step. Making a draft changes nothing.

    The plan may depend on brokers, configs, features and the names of topics. It must not depend on
    the state of partitions, which changes all the time.
    """

    basis: MetadataImage
    plan: T

    def fits(self, image: MetadataImage) -> bool:
        basis = self.basis
        return image is basis or (
            image.brokers is basis.brokers
            and image.configs is basis.configs
            and image.features is basis.features
            and image.topics_by_name.keys() == basis.topics_by_name.keys()
        )


def current_plan(image: MetadataImage, draft: Draft[T] | None, anew: Steps[Draft[T]]) -> T:
    """Return the draft's plan, or plan ``anew``, without a pause, if the draft is outdated."""
    return draft.plan if draft is not None and draft.fits(image) else at_once(anew).plan
