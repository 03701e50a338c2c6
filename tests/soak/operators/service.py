"""The backup service, with a directory and a remote of its own. What its report promises is restored from both."""

import json
import time

import testenv
from findings import Wrong
from machine import end
from operators.backups import MARGIN, milliseconds, restore, restore_promised
from schedule import operation
from world import Skipped


def status(world, *words) -> dict:
    return json.loads(world.tool("kvsnap", "status", *words, "-w", "json").stdout or "{}")


@operation(every=40)
def backup_service(world, numbers):
    """Runs beside some member for a while, and is killed at any moment."""
    machine, keygen = world.some_member(numbers), testenv.tool("age-keygen", "age")
    with world.scratch() as directory, open(machine.directory / "service.log", "ab") as log:
        local, remote, key, settings = (directory / name for name in ("backups", "remote", "key.txt", "settings"))
        world.run([keygen, "-o", key]).check_returncode()
        settings.write_text(f"DATA_DIR={machine.data_dir}\nBACKUP_DIR={local}\nREMOTE={remote}\nUPLOAD_INTERVAL=1s\n"
                            f"ENCRYPT_TO={world.run([keygen, '-y', key]).stdout}")
        process = machine.launch([testenv.binary("kvsnap"), "serve", "--config", settings], stdout=log, stderr=log)
        try:
            world.linger(numbers.uniform(2, 8))
            least, moment = world.acknowledged, 1000 * (time.time() + MARGIN)
            world.linger(numbers.uniform(4, 10))
            report = status(world, "--config", settings)
        finally:
            end(process)
        places = [one["location"] for one in report.get("destinations", ())
                  if one["complete_until"] and milliseconds(one["complete_until"]) > moment]
        if not places or world.wrong_clocks:
            raise Skipped("the report promises nothing")
        for place in places:
            periods = status(world, place).get("periods")
            if not periods:
                raise Wrong("not-restorable", f"{place} has no state, but the report was {report}")
            # A later backup replaces the entries before it, which may be in a gap.
            names = [path.name.split("-") for path in remote.glob("*.snap.*")]
            saved = [int(fields[5]) for fields in names if int(fields[4]) == periods[-1]["first"]]
            if saved:
                restore(world, place, "--identity", str(key), "--history", periods[-1]["history"], "--rev", str(max(least, *saved)))
            else:
                restore_promised(world, numbers, place, "--identity", str(key))
