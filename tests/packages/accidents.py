"""What operators do to a machine with backups. The commands run as root; accidents_test.py fills in the fields in braces."""

from dataclasses import dataclass, field

from backup_machine import DISK, SETTINGS, STORAGE


@dataclass(frozen=True)
class Accident:
    """If there is nothing to `undo`, the service must cope by itself. `changes` are those of the configuration, until it is undone."""

    cause: str
    undo: str = ""
    changes: dict = field(default_factory=dict)
    must_alarm: bool = False  # even if all can be restored


def edit(script: str, then: str = "true", **more) -> Accident:
    return Accident(f"cp {SETTINGS} settings; sed -i '{script}' {SETTINGS}; {then}", f"cp settings {SETTINGS}", **more)


RESTART = "systemctl restart kvd-archive"
UPLOAD = "kvsnap upload {directory} --remote {remote} --encrypt-to $(age-keygen -y {key})"
RCLONE = "/etc/kvd/rclone.conf"

ACCIDENTS = {
    # Owners
    "directory-of-root": Accident("chown -R root: {directory}; " + RESTART, "chown -R kvd: {directory}"),
    "archive-of-root": Accident("chown root: {directory}/log", "chown kvd: {directory}/log"),
    "private-settings": Accident(f"chown root: {SETTINGS}; chmod 600 {SETTINGS}; {RESTART}"),
    "private-rclone-conf": Accident(f"chmod 600 {RCLONE}", f"chmod 644 {RCLONE}"),
    # Mounts and directories
    "disk-unmounted": Accident(f"umount --lazy {DISK}; chown kvd: {DISK}", f"rmdir {DISK}; mount --mkdir --bind /srv/disk {DISK}",
                               must_alarm=True),
    "disk-mounted-late": Accident(f"systemctl stop kvd-archive; umount --lazy {DISK}; chown kvd: {DISK}; {RESTART}",
                                  f"rmdir {DISK}; mount --mkdir --bind /srv/disk {DISK}", must_alarm=True),
    "directory-hidden": Accident("mount -t tmpfs -o uid=kvd,mode=700 new {directory}", "umount --lazy {directory}"),
    "directory-moved": Accident("mv {directory} {directory}.{n}", "mv -T {directory}.{n} {directory}"),
    "directory-replaced": Accident("mv {directory} {directory}.{n}; sleep 2; cp -a {directory}.{n} {directory}.new || true;"
                                   " mv -T {directory}.new {directory}"),
    "directory-linked": Accident("mv {directory} {directory}.{n}; ln -sT {directory}.{n} {directory}"),
    "directory-emptied": Accident("rm -rf {directory}/* || true"),
    "backups-deleted": Accident("rm -f {directory}/*.snap {directory}/log/*.snap"),
    "disk-full": Accident(f"! cat /dev/zero >{DISK}/filler", f"rm {DISK}/filler"),
    # Settings
    "settings-as-script": edit(r"s/^[A-Z].*/export & # mine/", RESTART),
    "misspelt-setting": edit("s/^ENCRYPT_TO/ENCRPYT_TO/", must_alarm=True),
    "misspelt-at-start": edit("s/^REMOTE/REMOT/", RESTART, must_alarm=True),
    "settings-deleted": Accident(f"mv {SETTINGS} settings", f"mv settings {SETTINGS}"),
    "wrong-data-dir": edit("s|^DATA_DIR=.*|DATA_DIR=/var/lib/etcd|"),
    "misspelt-remote": edit("s/far:bucket/fra:bucket/", must_alarm=True),
    "remote-without-name": edit("s/far:bucket/bucket/", must_alarm=True),
    "remote-dropped": edit("/^REMOTE/d; /^ENCRYPT_TO/d", changes={"remote": ""}),
    "verbose-rclone": Accident(f"echo RCLONE_LOG_LEVEL=DEBUG >>{SETTINGS}"),
    "new-directory": Accident(f"kvsnap setup --to {DISK}/{{n}}", changes={"directory": f"{DISK}/{{n}}"}),
    "new-remote": Accident(f"echo REMOTE=far:bucket/{{n}} >>{SETTINGS}", changes={"remote": "far:bucket/{n}"}),
    # Keys
    "key-commented-out": edit("s/^ENCRYPT_TO/#&/", RESTART, must_alarm=True),
    "key-cut-short": edit("/^ENCRYPT_TO/s/age1./age1/", must_alarm=True),
    "new-key": Accident(f"age-keygen -o key{{n}}; echo ENCRYPT_TO=$(age-keygen -y key{{n}}) >>{SETTINGS}", changes={"key": "key{n}"}),
    "age-removed": Accident("mv /usr/bin/age .", "mv age /usr/bin"),
    # The remote
    "remote-down": Accident("systemctl stop storage", "systemctl start storage"),
    "remote-hangs": Accident("systemctl kill --signal STOP storage", "systemctl kill --signal CONT storage"),
    "remote-emptied": Accident(f"find {STORAGE}/bucket -ignore_readdir_race -type f -delete"),
    # Units
    "service-stopped": Accident("systemctl stop kvd-archive", "systemctl start kvd-archive", must_alarm=True),
    "service-killed": Accident("systemctl kill --signal KILL --kill-who main kvd-archive"),
    "service-frozen": Accident("systemctl kill --signal STOP kvd-archive", "systemctl kill --signal CONT kvd-archive"),
    "member-restarted": Accident("systemctl restart kvd"),
    # Runs by hand
    "runs-as-root": Accident("kvsnap backup; kvsnap prune; kvsnap test --identity {key}; systemctl start kvd-backup kvd-backup-test"),
    "steps-as-root": Accident(f"systemctl stop kvd-archive; umask 077; kvwal archive /var/lib/kvd --to {{directory}}/log;"
                              f" kvsnap backup /var/lib/kvd --to {{directory}}; {UPLOAD}; {RESTART}"),
    "service-as-root": Accident(f"systemctl stop kvd-archive; kvsnap serve --once; {RESTART}"),
    "second-archive": Accident("timeout 5 kvwal archive /var/lib/kvd --to /srv/archive{n}/log --follow || true"),
    "second-remote": Accident("mkdir /srv/{n}; systemd-run --unit second{n} kvsnap upload {directory} --remote /srv/{n} --follow"
                              " --encrypt-to none; systemctl stop storage", "systemctl stop second{n}; systemctl start storage"),
    "failed-setup": Accident("! kvsnap setup --remote nowhere:bucket/kvd"),
}
