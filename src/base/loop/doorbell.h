// Doorbell is a descriptor by which another thread wakes an event loop.
//
// Thread: any; ring() may also be called in a signal handler.
#pragma once

#include <sys/eventfd.h>

#include "base/result.h"
#include "base/unique_fd.h"

namespace outrider {

class Doorbell {
 public:
  /// Fails if the constructor has found no descriptor left.
  Result<> check() const {
    if (fd() >= 0) return {};
    return fail(ErrorKind::fatal, "cannot open a descriptor to wake the relay's thread",
                "raise the limit on open files for this process and start it again");
  }

  /// Readable from a ring() until the next clear().
  int fd() const { return fd_.get(); }
  void ring() const { eventfd_write(fd(), 1); }
  /// Call it before looking for the news, so that no later ring is lost.
  void clear() const {
    eventfd_t rings = 0;
    eventfd_read(fd(), &rings);
  }

 private:
  UniqueFd fd_{eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
};

}  // namespace outrider
