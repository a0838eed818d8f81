"""Few combinations in which every legal pair of values occurs.

allpairspy is not used, because with a filter it leaves legal pairs out.
"""

import itertools
import random


def parts(combination, size):
    """Each choice of `size` of its dimensions, as a tuple of (dimension's position, value)."""
    return itertools.combinations(enumerate(combination), size)


def covering(candidates, seed, size=2):
    """Some of the candidates, which have every `size` values together that any candidate has."""
    candidates = list(candidates)
    random.Random(seed).shuffle(candidates)
    bits = {}
    masks = [
        sum(1 << bits.setdefault(part, len(bits)) for part in parts(candidate, size))
        for candidate in candidates
    ]
    uncovered = (1 << len(bits)) - 1
    chosen = []
    while uncovered:
        gains = [(mask & uncovered).bit_count() for mask in masks]
        best = gains.index(max(gains))
        chosen.append(candidates[best])
        uncovered &= ~masks[best]
    return chosen
