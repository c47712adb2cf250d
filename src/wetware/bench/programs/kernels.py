"""Small CPU-bound benchmarks, with equivalent versions in C, Go, Rust and Python.

`kernels NAME SIZE` runs one benchmark and prints its result.
"""

import hashlib
import json
import math
import sys


def counting(size: int) -> int:
    total = 0
    for i in range(size):
        total = ((total + i) & 0xFFFF_FFFF_FFFF_FFFF) ^ (total >> 7)
    return total


def sieve(size: int) -> int:
    composite = bytearray(size)
    count = 0
    for i in range(2, size):
        if composite[i]:
            continue
        count += 1
        for k in range(i * i, size, i):
            composite[k] = 1
    return count


def matrix(size: int) -> int:
    a = [[float((i + 2 * j) % 10) for j in range(size)] for i in range(size)]
    b = [[float((3 * i + j) % 10) for j in range(size)] for i in range(size)]
    total = 0.0
    for row in a:
        result = [0.0] * size
        for k in range(size):
            factor, other = row[k], b[k]
            for j in range(size):
                result[j] += factor * other[j]
        total += sum(result)
    return int(total)


YEAR, SUN = 365.24, 4 * math.pi * math.pi
# position, velocity and mass of the sun and the four large planets
START = [
    [0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 1.0],
    [4.84143144246472090e00, -1.16032004402742839e00, -1.03622044471123109e-01]
    + [1.66007664274403694e-03, 7.69901118419740425e-03, -6.90460016972063023e-05, 9.54791938424326609e-04],
    [8.34336671824457987e00, 4.12479856412430479e00, -4.03523417114321381e-01]
    + [-2.76742510726862411e-03, 4.99852801234917238e-03, 2.30417297573763929e-05, 2.85885980666130812e-04],
    [1.28943695621391310e01, -1.51111514016986312e01, -2.23307578892655734e-01]
    + [2.96460137564761618e-03, 2.37847173959480950e-03, -2.96589568540237556e-05, 4.36624404335156298e-05],
    [1.53796971148509165e01, -2.59193146099879641e01, 1.79258772950371181e-01]
    + [2.68067772490389322e-03, 1.62824170038242295e-03, -9.51592254519715870e-05, 5.15138902046611451e-05],
]


def nbody(size: int) -> int:
    bodies = [[*b[:3], b[3] * YEAR, b[4] * YEAR, b[5] * YEAR, b[6] * SUN] for b in START]
    for axis in range(3, 6):
        for b in bodies[1:]:
            bodies[0][axis] -= b[axis] * b[6] / bodies[0][6]
    pairs = [(a, b) for i, a in enumerate(bodies) for b in bodies[i + 1 :]]
    for _ in range(size):
        for a, b in pairs:
            x, y, z = a[0] - b[0], a[1] - b[1], a[2] - b[2]
            square = x * x + y * y + z * z
            pull = 0.01 / (square * math.sqrt(square))
            mine, other = a[6] * pull, b[6] * pull
            a[3] -= x * other
            a[4] -= y * other
            a[5] -= z * other
            b[3] += x * mine
            b[4] += y * mine
            b[5] += z * mine
        for b in bodies:
            b[0] += 0.01 * b[3]
            b[1] += 0.01 * b[4]
            b[2] += 0.01 * b[5]
    energy = sum(b[6] * (b[3] * b[3] + b[4] * b[4] + b[5] * b[5]) / 2 for b in bodies)
    for a, b in pairs:
        energy -= a[6] * b[6] / math.dist(a[:3], b[:3])
    return int(-energy * 1e6 + 0.5)


def json_round_trip(size: int) -> int:
    record = (
        '{"id": %d, "name": "item %d", "price": %d.5, "tags": ["new", "red"], "sold": false, "next": null}'
    )
    text = "[" + ", ".join(record % (i, i, i) for i in range(1000)) + "]"
    return sum(len(json.dumps(json.loads(text), separators=(",", ":"))) for _ in range(size))


def sha256(size: int) -> int:
    state, kib = hashlib.sha256(), bytes(range(256)) * 4
    for _ in range(size):
        state.update(kib)
    return int.from_bytes(state.digest()[:8], "big")


KERNELS = {
    "counting": counting,
    "sieve": sieve,
    "matrix": matrix,
    "nbody": nbody,
    "json": json_round_trip,
    "sha256": sha256,
}

if __name__ == "__main__":
    print(KERNELS[sys.argv[1]](int(sys.argv[2])))
