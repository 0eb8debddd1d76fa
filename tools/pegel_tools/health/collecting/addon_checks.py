"""Assembly: what the add-ons contribute to diagnoses and dry runs."""

from __future__ import annotations

from pegel_addons.backups.cli.health import find_unfinished_restores
from pegel_addons.queues.cli.health import ShareGroupDiagnosis, ShareVersionCheck
from pegel_tools.health.collecting.extensions import FeatureCheck, GroupDiagnosis, TopicCheck

TOPIC_CHECKS: list[TopicCheck] = [find_unfinished_restores]
GROUP_DIAGNOSES: list[GroupDiagnosis] = [ShareGroupDiagnosis()]
FEATURE_CHECKS: list[FeatureCheck] = [ShareVersionCheck()]
