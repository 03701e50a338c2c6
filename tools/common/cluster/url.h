// The URLs in options.
#pragma once

#include "libraft/base/url.h"

namespace tools {

using raft::comma_list;
using raft::parse_url;
using raft::parse_urls;
using raft::sorted;
using raft::split_list;
using raft::texts;
using raft::Url;
using raft::UrlUse;

}  // namespace tools
