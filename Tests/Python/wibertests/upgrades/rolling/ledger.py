"""Records what the clients of one flow have seen, and finds lost, doubled and reordered messages.

The messages of a flow are the numbers from 0 on. Each is sent only after the one before it was acknowledged.
"""

import collections


def compare(found, wanted, is_ordered):
    """Lists the ways in which a list of numbers differs from the ascending list `wanted`."""
    counts = collections.Counter(found)
    firsts = list(counts)
    kinds = {
        "lost": [number for number in wanted if number not in counts],
        "doubled": [number for number in counts if counts[number] > 1],
        "unexpected": sorted(counts.keys() - set(wanted)),
        "out of order": [later for earlier, later in zip(firsts, firsts[1:]) if is_ordered and later < earlier],
    }
    return [f"{kind}: {numbers[:20]}" for kind, numbers in kinds.items() if numbers]


class Deliveries:
    """The messages that one receiver got. A message may come again until the server has confirmed its end."""

    def __init__(self, is_ordered):
        self.is_ordered = is_ordered
        self.numbers = []
        self.unconfirmed = set()

    def note(self, number):
        if number not in self.unconfirmed:
            self.numbers.append(number)
            self.unconfirmed.add(number)

    def confirm(self, number):
        self.unconfirmed.discard(number)

    def problems(self, sent):
        return compare(self.numbers, range(sent), self.is_ordered)
