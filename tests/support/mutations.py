"""Mutators for fuzzing: of bytes, of WebAssembly sections, of WebAssembly text, and of JSON values."""

import copy
import re

from wetware.errors import LocalError
from wetware.wasm.binary.cursor import Cursor, leb

EDGE_NUMBERS = (0, 1, 2, 3, 4, 16, 63, 64, 127, 128, 255, 65535, 65536, 1 << 30, (1 << 31) - 1, (1 << 32) - 1)
_HEADER_BYTES = 8
_TOKEN_PATTERN = re.compile(r'"[^"]*"|[()]|[^\s()]+')
_MAX_REPEATED_BYTES = 200_000


def mutate_bytes(random_, binary, corpus):
    """Damage the bytes after the eight-byte header. Some damage inserts a part of an entry of `corpus`."""
    data = bytearray(binary)
    for _ in range(random_.choice((1, 1, 2, 5, 20))):
        place = random_.randrange(8, len(data)) if len(data) > 8 else 0
        match random_.randrange(7):
            case 0:
                data[place] = random_.randrange(256)
            case 1:
                data[place] ^= 1 << random_.randrange(8)
            case 2:
                data[place : place + 1] = random_.randbytes(random_.randrange(6))
            case 3:
                del data[place : place + random_.randrange(1, 10)]
            case 4:
                del data[place:]
            case 5:
                other = random_.choice(corpus)
                start = random_.randrange(len(other))
                data[place:place] = other[start : start + random_.randrange(40)]
            case 6:
                data[place : place + 1] = b"\xff\xff\xff\xff" + bytes([random_.choice((0x0F, 0x7F, 0xFF))])
        if len(data) <= 8:
            break
    return bytes(data)


def mutate_list(random_, items):
    """Drop, repeat or move an item of a list that is not empty, in place."""
    place = random_.randrange(len(items))
    match random_.randrange(3):
        case 0:
            del items[place]
        case 1:
            items.insert(random_.choice((place, len(items))), copy.deepcopy(items[place]))
        case 2:
            items.insert(random_.randrange(len(items)), items.pop(place))


def split_sections(binary):
    """Return the [id, content] of each section of a module or component. Raises the errors of `Cursor`."""
    cursor, sections = Cursor(binary, _HEADER_BYTES, len(binary)), []
    while cursor.pos < cursor.end:
        number, size = cursor.read_byte(), cursor.read_unsigned()
        sections.append([number, binary[cursor.skip(size) : cursor.pos]])
    return sections


def mutate_sections(random_, binary):
    """Change one section, or the list of sections, and keep the sizes of all enclosing parts correct."""
    try:
        sections = split_sections(binary)
        if not sections:
            return binary
        section, is_component = random_.choice(sections), binary[6:7] == b"\1"
        if random_.random() < 0.2:
            mutate_list(random_, sections)
        elif is_component and section[0] in (1, 4):
            section[1] = mutate_sections(random_, section[1])
        elif not is_component and section[0] == 10 and random_.random() < 0.9:
            section[1] = _mutate_function_body(random_, section[1])
        elif random_.random() < 0.1:  # more entries of a vector
            cursor, times = Cursor(section[1], 0, len(section[1])), _repeat_count(random_, section[1])
            section[1] = leb(cursor.read_unsigned() * times) + section[1][cursor.pos :] * times
        else:
            section[1] = _mutate_content(random_, section[1])
    except LocalError:  # an earlier mutation has destroyed the structure
        return binary
    return binary[:_HEADER_BYTES] + b"".join(bytes([number]) + _sized(each) for number, each in sections)


def _sized(content):
    return leb(len(content)) + content


def _repeat_count(random_, content):
    """Return a count that is sometimes large enough to expose deep recursion or quadratic time."""
    count = random_.choice((1500, 20_000)) if random_.random() < 0.01 else random_.choice((2, 3, 101))
    return max(1, min(count, _MAX_REPEATED_BYTES // (len(content) + 1)))


def _mutate_function_body(random_, code):
    cursor = Cursor(code, 0, len(code))
    bodies = [code[cursor.skip(cursor.read_unsigned()) : cursor.pos] for _ in range(cursor.read_unsigned())]
    if bodies:
        place = random_.randrange(len(bodies))
        bodies[place] = _mutate_content(random_, bodies[place])
    return leb(len(bodies)) + b"".join(map(_sized, bodies))


def _mutate_content(random_, content):
    if not content:
        return content
    place = random_.randrange(len(content))
    before, byte, after = content[:place], content[place], content[place + 1 :]
    match random_.randrange(6):
        case 0:
            return before + leb(random_.choice(EDGE_NUMBERS)) + after
        case 1:
            return before + bytes([(byte + random_.choice((-1, 1))) % 256]) + after
        case 2:  # the same number in a longer encoding
            return before + bytes([byte | 0x80]) + b"\x80" * random_.randrange(4) + b"\0" + after
        case 3:
            part = content[place : place + random_.randrange(1, 9)]
            return before + part * _repeat_count(random_, part) + content[place:]
        case _:
            return mutate_bytes(random_, bytes(_HEADER_BYTES) + content, [content])[_HEADER_BYTES:]


def mutate_text(random_, text):
    """Change one expression or word of WebAssembly text. Unlike damaged bytes, the result is often valid."""
    tokens, opened, expressions = _TOKEN_PATTERN.findall(text), [], []
    for place, token in enumerate(tokens):
        if token == "(":
            opened.append(place)
        elif token == ")":
            expressions.append((opened.pop(), place + 1))
    if len(expressions) < 2:
        return text
    start, end = random_.choice(expressions[:-1])
    match random_.randrange(6):
        case 0:
            del tokens[start:end]
        case 1:  # copies, which define no label twice
            part = [each for n, each in enumerate(tokens[start:end]) if n != 2 or each[0] != "$"]
            tokens[end:end] = part * (_repeat_count(random_, " ".join(part)) - 1)
        case 2 | 3:  # another expression of the same kind, in its place or in front of it
            first, last = random_.choice(
                [(a, b) for a, b in expressions if tokens[a + 1] == tokens[start + 1]]
            )
            tokens[start : random_.choice((start, end))] = tokens[first:last]
        case _:
            place = random_.choice([n for n, each in enumerate(tokens) if n > 1 and tokens[n - 1] != "("])
            tokens[place] = _similar_word(random_, tokens[place], tokens)
    return " ".join(tokens)


def _similar_word(random_, word, tokens):
    if word.isdigit():
        return str(random_.choice((*EDGE_NUMBERS, int(word) + 1)))
    if word[0] in '$"':
        return random_.choice([each for each in tokens if each[0] == word[0]])
    for kinds in ("i32 i64 f32 v128 externref", "funcref externref", "u8 s8 u32 u64 f64 bool string"):
        if word in kinds.split():
            return random_.choice(kinds.split())
    return word


def mutate_json(random_, tree, values):
    """Replace a value somewhere in a JSON tree with one of `values`, or drop or repeat it, in place."""
    while tree:
        key = random_.choice(list(tree)) if isinstance(tree, dict) else random_.randrange(len(tree))
        if isinstance(tree[key], dict | list) and random_.random() < 0.85:
            tree = tree[key]
            continue
        if random_.random() < 0.85:
            same_type = [each for each in values if type(each) is type(tree[key])]
            tree[key] = copy.deepcopy(random_.choice(random_.choice((values, same_type or values))))
        elif isinstance(tree, list):
            mutate_list(random_, tree)
        else:
            del tree[key]
        return
