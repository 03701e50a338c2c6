"""Reads the commands and options of a program from its help, which its parser's tables produce."""

import re
import subprocess
from dataclasses import dataclass

import testenv

ALWAYS_LEFT_OUT = {"--help", "--version"}


@dataclass(frozen=True)
class Option:
    name: str
    letter: str
    placeholder: str  # empty for a switch


@dataclass(frozen=True)
class Command:
    name: str
    arguments: tuple  # (placeholder, is required)
    options: tuple
    common: tuple  # the options of all commands
    runs_command: bool = False


def help_of(path, name, *words):
    done = subprocess.run([name, *words], executable=path, capture_output=True, text=True, env=testenv.environment(), check=True)
    return done.stdout


def options_in(text):
    found = re.findall(r"(?m)^ +(?:(-\w), )?(--[\w-]*\w)(?: (\S+))?(?: {2,}(the same as )?|$)", text)
    return tuple(Option(name, letter, placeholder or "ALIAS" * bool(is_alias))
                 for letter, name, placeholder, is_alias in found if name not in ALWAYS_LEFT_OUT)


def of_tool(path, name):
    """The commands of kvctl or kvsnap, also under another name."""
    overview = help_of(path, name, "--help")
    common = options_in(overview)
    commands = []
    for command in re.findall(r"(?m)^  ([a-z][a-z-]*(?: [a-z-]+)?)  ", overview):
        text = help_of(path, name, *command.split(), "--help")
        usage = re.search(rf"(?m)^  \w+ {command}(.*)", text)[1].replace("[OPTIONS]", "")
        own, separator, _ = usage.partition("-- ")
        arguments = tuple((word.strip("[]."), not word.startswith("[")) for word in own.split() if word != "[")
        arguments = tuple((word.replace("[:", ":"), is_required) for word, is_required in arguments)
        commands.append(Command(command, arguments, options_in(text), common, bool(separator)))
    return commands


def of_etcd_tool(path, name, ours):
    """The commands of etcd's own etcdctl or etcdutl. Its usage lines are too loose, so the arguments are those of `ours`."""
    like = {command.name: command for command in ours}
    common = options_in(help_of(path, name, "options" if name == "etcdctl" else "--help"))

    def below(words):
        text = help_of(path, name, *words, "--help")
        if f"{' '.join([name, *words])} [command]\n" not in text:
            command = like.get(" ".join(words), Command("", (), (), ()))
            own = tuple(option for option in options_in(text) if option not in common)
            return [Command(" ".join(words), command.arguments, own, common, words in (["lock"], ["watch"]))]
        listed = re.findall(r"(?m)^  ([a-z][a-z-]*) +\S", text.partition("[command]\n")[2].partition("Examples:\n")[0])
        listed += re.findall(r"(?m)^  ([a-z][a-z-]*) +\S", text.partition("Examples:\n")[2].partition("Available Commands:\n")[2])
        return [command for word in listed for command in below([*words, word])]

    return below([])
