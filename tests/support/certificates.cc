#include "tests/support/certificates.h"

#include <cstdlib>
#include <stdexcept>

#include "tests/support/temporary_directory.h"

namespace raft::testing {

std::string certificate_file(const std::string& name) {
  struct Certificates {
    Certificates() {
      const std::string command = TEST_PYTHON " -B " CERTIFICATES_PROGRAM " " + directory.path();
      if (std::system(command.c_str()) != 0) throw std::runtime_error("cannot create certificates");
    }
    TemporaryDirectory directory;
  };
  static const Certificates certificates;
  return certificates.directory.path() + "/" + name;
}

}  // namespace raft::testing
