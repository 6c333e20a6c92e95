"""Reads a systemd unit as far as needed to run its command without systemd."""

import shlex


def values(unit, key):
    return [line.removeprefix(f"{key}=") for line in unit.read_text().splitlines() if line.startswith(f"{key}=")]


def command_of(unit, root):
    """The unit's command line and environment. Its environment file is read below `root`."""
    assignments = values(unit, "Environment")
    for name in values(unit, "EnvironmentFile"):
        file = root / name.lstrip("-/")
        if file.exists() or not name.startswith("-"):
            assignments += shlex.split(file.read_text(), comments=True)
    environment = dict(assignment.split("=", 1) for assignment in assignments)
    command = []
    for word in values(unit, "ExecStart")[0].split():
        if word.startswith("${"):
            command.append(environment.get(word[2:-1], ""))
        elif word.startswith("$"):
            command += environment.get(word[1:], "").split()
        else:
            command.append(word)
    return command, environment
