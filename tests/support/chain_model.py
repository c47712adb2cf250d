"""The model of `tests/leashes/test_chains.py`: which effects the holder of a capability may cause.

An effect is a verb and a place, such as ("write", "a"). Nothing is imported from wetware, so that a mistake
in its table of effects is not repeated here.
"""

from dataclasses import dataclass, field, replace


@dataclass
class Limit:
    """At most `calls` further calls may cause any of `effects`."""

    why: str
    effects: set
    calls: int = 0


@dataclass
class Rule:
    """The arguments of a leash, and their meaning: at most `calls` calls have one of the `verbs`."""

    arguments: dict
    verbs: set
    calls: int = 0
    spared: set = field(default_factory=set)
    """The verbs that must still be possible."""


def deny(_call):
    return "no"


def random_rule(random, methods, harmless, *, approver):
    """Choose a rule. `methods` has the method names of each verb; the first one is enough to cause it."""
    verbs = set(methods)
    verb, calls = random.choice(sorted(verbs)), random.randrange(3)
    name, others = random.choice(methods[verb]), verbs - {verb}
    limited = Rule({"max_calls": {name: calls}}, {verb}, calls, others)
    rules = [
        limited,
        limited,
        Rule({"max_calls": {name: 0}}, {verb}, 0, others),
        Rule({"max_calls": calls}, verbs, calls),
        Rule({"only": [methods[verb][0], *harmless]}, others, 0, {verb}),
        Rule({"only": [name]}, others),
    ]
    if approver:
        rules += [
            Rule({}, set(), 0, verbs),
            Rule({"ask": {name: deny}}, {verb}, 0, others),
            replace(limited, arguments={**limited.arguments, "ask": deny}),
            Rule(random.choice([{"ask": deny}, {"dry_run": True}]), verbs),
            Rule({"ask": deny, "max_calls": {}}, verbs),
        ]
    return random.choice(rules)


class Model:
    """Each step of a chain can only add a limit to what was granted."""

    def __init__(self, granted):
        self.granted = set(granted)
        self.limits = []
        self.due = set(granted)
        """The effects that must still occur. Without them, a capability that does nothing would pass."""
        self.violations = set()

    def narrow(self, why, kept):
        lost = {effect for effect in self.granted if not kept(*effect)}
        self.limits.append(Limit(why, lost))
        self.due -= lost

    def leash(self, rule, place=None):
        effects = {(verb, at) for verb, at in self.granted if verb in rule.verbs and place in (None, at)}
        self.limits.append(Limit(f"the leash {rule.arguments}", effects, rule.calls))
        self.due = {(verb, at) for verb, at in self.due if verb in rule.spared}

    def observe(self, call, effects):
        """Record the effects of one call."""
        self.due -= effects
        if extra := effects - self.granted:
            self.violations.add(f"{call} caused {sorted(extra)}, which was never granted")
        for limit in self.limits:
            if counted := effects & limit.effects:
                limit.calls -= 1
                if limit.calls < 0:
                    self.violations.add(f"{call} caused {sorted(counted)} in spite of {limit.why}")
