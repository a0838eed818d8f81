// RAII handles and string conversions for aws-c-auth's types.
//
// Include this only in a build with that library. Thread: any.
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

/// Returns aws-c-auth's allocator. The first call initialises the library for the whole process.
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
