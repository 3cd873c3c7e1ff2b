"""Removes the steps that a failure does not need."""

import time
from collections import defaultdict

from .steps import STEPS


def shrink(history, reproduce, width, limit_s):
    """Returns a history from which no single step can be removed, or the shortest found in time.

    `reproduce` plays up to `width` histories side by side. For each, it returns the steps that were played
    up to the failure, or None if the failure did not occur.
    """
    deadline = time.monotonic() + limit_s

    def without(group):
        return history._replace(steps=[step for step in history.steps if step not in group])

    # Numbers tell equal steps apart.
    history = history._replace(steps=[it._replace(number=number) for number, it in enumerate(history.steps)])
    groupings = [_by_bucket, _by_theme, _by_path, _by_kind, _singly]
    while groupings and time.monotonic() < deadline:
        grouping, length = groupings.pop(0), len(history.steps)
        groups = _groups(history.steps, grouping)
        while groups and time.monotonic() < deadline:
            tried, groups = groups[:width], groups[width:]
            results = reproduce([without(group) for group in tried])
            spare = [group for group, result in zip(tried, results, strict=True) if result]
            if len(spare) > 1:
                results += reproduce([without([step for group in spare for step in group])])
            history = min(filter(None, results), key=lambda it: len(it.steps), default=history)
            groups = [it for it in spare + groups if any(step in history.steps for step in it)]
        if grouping is _by_theme:
            history = _with_fewer_machines(history, reproduce)
        if grouping is _singly and len(history.steps) < length:
            groupings.append(_singly)
    return _with_fewer_machines(history, reproduce)


def _with_fewer_machines(history, reproduce):
    smaller = [history._replace(sites=sites, nodes=1) for sites in range(1, history.sites + 1)]
    return next(filter(None, reproduce([it for it in smaller if it != history])), history)


def _groups(steps, grouping):
    groups = defaultdict(list)
    for step in reversed(steps):
        groups[grouping(step)].append(step)
    useful = (it for key, it in groups.items() if key is not None and (it[1:] or grouping is _singly))
    return sorted(useful, key=len, reverse=True)


def _by_bucket(step):
    return step.arguments.get("bucket")


def _by_theme(step):
    return None if step.name == "invite" else STEPS[step.name].theme


def _by_path(step):
    return step.arguments.get("path")


def _by_kind(step):
    return None if step.name == "invite" else step.name


def _singly(step):
    return step.number
