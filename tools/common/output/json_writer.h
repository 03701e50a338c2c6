// The JSON that the programs print.
#pragma once

#include "libkv/json/writer.h"

namespace tools {

using kv::JsonEscapes;
using kv::JsonWriter;

}  // namespace tools
