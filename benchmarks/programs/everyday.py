"""Six programs typical of agents. `run(NAME, SIZE)` returns a number that depends on all their work."""

import json
import re
from dataclasses import dataclass, replace

PLACES = ("Ghent", "Porto", "Turku", "Split", "Cork", "Lund", "Graz")


def integers(size):
    """Find the longest Collatz sequence."""
    longest = 0
    for start in range(1, size):
        number, steps = start, 0
        while number > 1:
            number = number * 3 + 1 if number & 1 else number >> 1
            steps += 1
        if steps > longest:
            longest = steps
    return longest


def strings(size):
    """Count and join words."""
    counts = {}
    for number in range(size):
        word = f"{PLACES[number % 7].lower()}-{number % 211}"
        counts[word] = counts.get(word, 0) + len(word)
        if word.endswith("7"):
            key = word.replace("-", " ").title()
            counts[key] = counts.get(key, 0) + 1
    return len(" ".join(sorted(counts))) + sum(counts.values())


def documents(size):
    """Encode records as JSON, and decode them."""
    records = [
        {"id": n, "place": PLACES[n % 7], "price": n / 8, "sizes": [n, n + 1], "sold": n % 3 == 0, "by": None}
        for n in range(250)
    ]
    total = 0
    for _ in range(size):
        text = json.dumps(records)
        total += len(text) + sum(each["id"] for each in json.loads(text))
    return total


def patterns(size):
    """Find and replace fields in a log."""
    line = "host-{0} - [2026-03-{1:02}T09:14:{0:02}] GET /shop/{2}?page={0} 200 {3}\n"
    log = "".join(line.format(n, n % 28 + 1, PLACES[n % 7], n * 37) for n in range(60))
    fields = re.compile(
        r"^(\S+) - \[(\d+)-(\d+)-(\d+)T\S+\] (\w+) (\S+?)(?:\?(\S+))? (\d{3}) (\d+)$", re.MULTILINE
    )
    total = 0
    for _ in range(size):
        total += sum(int(found[9]) + len(found[6]) for found in fields.finditer(log))
        total += len(re.sub(r"\d+", "#", log)) + len(re.findall(r"[A-Z][a-z]+", log))
    return total


def ordering(size):
    """Sort rows by one column, by two, and in natural order."""
    rows, state = [], 7
    for _ in range(3000):
        state = state * 48271 % 2147483647
        rows.append((state % 500, str(state), state / 7))
    total = 0
    for _ in range(size):
        by_two = sorted(rows, key=lambda row: (row[0], row[1]))
        by_last = sorted(rows, key=lambda row: row[2], reverse=True)
        total += by_two[1][0] + by_last[1][0] + sorted(rows)[1][0]
    return total


@dataclass(frozen=True)
class Account:
    owner: str
    balance: int = 0

    def moved(self, amount):
        return replace(self, balance=self.balance + amount)

    @property
    def empty(self):
        return self.balance <= 0


def objects(size):
    """Transfer money between accounts."""
    accounts = [Account(place, 100) for place in PLACES]
    refused = 0
    for number in range(size):
        one, other = number % 7, number * 3 % 7
        if accounts[one].empty:
            refused += 1
            accounts[one] = accounts[one].moved(50)
        else:
            accounts[one], accounts[other] = accounts[one].moved(-9), accounts[other].moved(9)
    return refused + sum(each.balance for each in accounts)


SIZES = {
    "integers": 12_000,
    "strings": 150_000,
    "documents": 120,
    "patterns": 300,
    "ordering": 25,
    "objects": 20_000,
}


def run(name, size):
    return globals()[name](size)
