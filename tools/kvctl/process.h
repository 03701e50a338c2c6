// Connects kvctl to the arguments, streams and signals of its process.
#pragma once

/// Does the work of main(), with the commands of the program or library that contains it.
extern "C" __attribute__((visibility("default"))) int kvctl_main(int argc, char** argv);
