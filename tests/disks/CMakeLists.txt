# block_devices_test.py and slow_member_test.py need FUSE and loop devices. They run on demand: `tools/dev test disks` (tests/README.md).
