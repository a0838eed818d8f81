// Ownership and text for aws-c-auth's types.
//
// Only for a build with the library. Thread: any.
#pragma once

#include <aws/auth/credentials.h>

#include <memory>
#include <string>
#include <string_view>

namespace outrider {

template <auto kRelease>
struct AwsRelease {
  template <typename T>
  void operator()(T* object) const {
    kRelease(object);
  }
};

template <typename T, auto kRelease>
using AwsHandle = std::unique_ptr<T, AwsRelease<kRelease>>;

/// The first call initialises aws-c-auth for the lifetime of the process.
inline aws_allocator* aws_library_allocator() {
  static aws_allocator* const allocator = [] {
    aws_auth_library_init(aws_default_allocator());
    return aws_default_allocator();
  }();
  return allocator;
}

inline aws_byte_cursor aws_cursor_of(std::string_view text) {
  return text.empty() ? aws_byte_cursor{} : aws_byte_cursor_from_array(text.data(), text.size());
}

inline std::string aws_text_of(aws_byte_cursor cursor) {
  return {cursor.ptr, cursor.ptr + cursor.len};
}

}  // namespace outrider
