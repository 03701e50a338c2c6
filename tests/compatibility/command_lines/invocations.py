"""Generates an invocation for a seed: a command with usual values, of which at most one is odd, in some surroundings."""

import random
import re
import shlex
from dataclasses import dataclass, field

import values
from tables import Option

# Options without which a command does nothing, or takes long.
NEEDED = {"make-mirror": ["--prefix"], "member add": ["--peer-urls"], "member update": ["--peer-urls"], "snapshot restore": ["--data-dir"],
          "watch": ["--rev"], "migrate": ["--data-dir", "--target-version"]}
CHILDREN = (["true"], ["echo", "-n", "ran"], ["sh", "-c", "exit 7"], ["printenv", "ETCD_LOCK_REV", "ETCD_WATCH_KEY"], ["no-such-program"])
ENDLESS = re.compile(r"^(watch|make-mirror|elect|lock|lease keep-alive|)$")


@dataclass
class Invocation:
    seed: int
    program: str  # the name under which it is started
    command: str
    words: list = field(default_factory=list)
    variables: dict = field(default_factory=dict)
    copies: dict = field(default_factory=dict)  # the files and folders of the fixture, by the other names that they get
    input: str | None = None
    terminal: bool = False
    store: str = "plain"

    def may_go_on(self):
        return bool(ENDLESS.match(self.command))

    def __str__(self):
        """Like a line for the shell, followed by the surroundings."""
        line = " ".join([*(f"{name}={shlex.quote(value)}" for name, value in self.variables.items()), self.program, shlex.join(self.words)])
        notes = [f"store {self.store}", *["terminal"] * self.terminal, *[f"input {self.input!r}"] * (self.input is not None),
                 *(f"{name!r} is {source}" for name, source in self.copies.items())]
        return f"{line}  # {'; '.join(notes)}".replace("x" * 300, "x*300")


@dataclass
class Slot:
    """An argument, or an option with its value. A switch has the value None unless it is spelled out."""

    option: Option | None
    value: str | None
    is_common: bool = False


class Generator:
    def __init__(self, seed, programs, facts):
        """`programs` has the commands and the weight by name; `facts` has the IDs and paths that values refer to."""
        self.random, self.facts = random.Random(f"etcd {seed}"), facts
        name = self.random.choices(list(programs), [weight for _, weight in programs.values()])[0]
        self.command = self.random.choice(programs[name][0])
        self.made = Invocation(seed, name, self.command.name)

    def chance(self, probability):
        return self.random.random() < probability

    def slot(self, option, is_common=False):
        if not option.placeholder:
            return Slot(option, self.random.choice([None] * 6 + ["true", "false"]), is_common)
        choices = values.usual(self.made.program, self.command.name, option.name, option.placeholder)
        return Slot(option, self.random.choice(choices), is_common)

    def slots(self):
        command, slots = self.command, []
        for placeholder, is_required in command.arguments:
            if not is_required and self.chance(0.7 if placeholder == "RANGE_END" else 0.15):
                break
            slots.append(Slot(None, self.random.choice(values.usual(self.made.program, command.name, "", placeholder))))
        own = [option for option in command.options if option.name in NEEDED.get(command.name, ())]
        own += self.random.sample(command.options, min(len(command.options), self.random.choice((0, 1, 1, 1, 2, 3))))
        common = self.random.sample(command.common, min(len(command.common), self.random.choice((0, 0, 1))))
        common += [option for option in command.common if option.name == "--write-out" and self.chance(0.4)]
        for chosen, known in ((own, command.options), (common, command.common)):
            partners = {one.name.removesuffix("-cert") + "-key" for one in chosen if one.name.endswith("-cert")}
            chosen += [option for option in known if option.name in partners]
        slots += [self.slot(option) for option in dict.fromkeys(own)]
        return slots + [self.slot(option, True) for option in dict.fromkeys(common) if option.name not in {one.name for one in own}]

    def make_odd(self, slot):
        usual = slot.value
        choices = values.odd(usual) if usual is not None else ["", "1", "True"]
        odd = self.random.choice(choices)
        if choices is values.ODD_PATHS and odd and "{}" not in odd and usual in values.EXISTING | {"new"}:
            if usual != "new" or self.chance(0.5):
                self.made.copies[odd] = usual
        slot.value = odd.replace("{}", usual) if choices is values.ODD_PATHS else odd

    def spelled(self, slot):
        name = slot.option.letter if slot.option.letter and self.chance(0.5) else slot.option.name
        if slot.value is None:
            return [name]
        return [name, slot.value] if slot.option.placeholder and self.chance(0.5) else [f"{name}={slot.value}"]

    def give_as_variable(self, slot):
        """Sometimes moves a common option to the environment. Returns whether it did."""
        if not slot.is_common or self.made.program != "etcdctl" or self.chance(0.5):
            return False
        self.made.variables["ETCDCTL_" + slot.option.name[2:].upper().replace("-", "_")] = "true" if slot.value is None else slot.value
        return True

    def choose_store(self, slots):
        made, given = self.made, {slot.option.name for slot in slots if slot.option}
        if made.program != "etcdctl":
            return
        if self.chance(0.5 if re.match("alarm|endpoint", made.command) else 0.02):
            made.store = "alarm"
        elif self.chance(0.7 if given & {"--user", "--password"} else 0.2):
            made.store = "login"
            login = ["root", "secret"] if "--password" in given or self.chance(0.3) else [values.LOGIN]
            slots += [Slot(Option(name, "", "TEXT"), value, True) for name, value in zip(("--user", "--password"), login, strict=False)
                      if name not in given]

    def add_surroundings(self):
        made = self.made
        if made.command in values.INPUTS and self.chance(0.9 if made.command == "txn" else 0.4):
            made.input = self.random.choice(values.INPUTS[made.command])
        elif self.chance(0.6 if made.command in ("user add", "user passwd") or "root" in made.words else 0.15):
            made.input = self.random.choice(values.ANY_INPUT)
        made.terminal = self.chance(0.12)
        if self.chance(0.05):
            made.variables[f"{made.program.upper()}_NO_SUCH_SETTING"] = "1"

    def repeat_an_option(self, slots):
        """Sometimes gives an option twice, first with another of its usual values."""
        words = self.made.words
        places = [(i, slot.option) for slot in slots if slot.option and slot.option.placeholder
                  for i, word in enumerate(words) if word.partition("=")[0] == slot.option.name]
        if places and self.chance(0.08):
            i, option = self.random.choice(places)
            words.insert(i, f"{option.name}={self.filled(self.slot(option).value)}")

    def filled(self, value):
        return value and re.sub(r"\{(\w+)\}", lambda found: self.facts[found[1].lower()], value)

    def invocation(self):
        made = self.made
        slots = self.slots()
        self.choose_store(slots)
        if self.chance(0.65):
            # An odd switch or format is nearly always refused, which proves little.
            weights = [8 if slot.option is None or slot.option.placeholder and slot.option.name != "--write-out" else 0.5 for slot in slots]
            if slot := self.random.choices([*slots, None], [*weights, 2])[0]:
                self.make_odd(slot)
        for slot in slots:
            slot.value = self.filled(slot.value)
        before, options = [], []
        for slot in slots:
            if slot.option and not self.give_as_variable(slot):
                (before if slot.is_common and made.program == "etcdctl" and self.chance(0.5) else options).extend(self.spelled(slot))
        arguments = [slot.value for slot in slots if not slot.option]
        if self.chance(0.04):
            arguments = [*arguments, "more"] if self.chance(0.7) else arguments[:-1]
        if self.command.runs_command:
            rest = [*arguments, *options, *(["--", *self.random.choice(CHILDREN)] if self.chance(0.75) else [])]
        elif any(word.startswith("-") for word in arguments) and self.chance(0.7):
            position = self.random.choice([0, next(i for i, word in enumerate(arguments) if word.startswith("-"))])
            rest = [*options, *arguments[:position], "--", *arguments[position:]]
        else:
            rest = [*arguments, *options] if self.chance(0.7) else [*options, *arguments]
        made.words = [*before, *made.command.split(), *rest]
        self.add_surroundings()
        self.repeat_an_option(slots)
        return made
