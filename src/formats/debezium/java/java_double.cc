// How Java 17 turns a binary number into decimal digits. It divides the number by a power of ten
// and takes digit after digit, until what is left is less than half the distance to the next
// number. Two habits make its text differ from the shortest one: a number in E notation gets a
// second digit even if one would do, and small cases are computed in int or long, which may
// overflow. Both are done here as well; Java's own output on millions of numbers is the judge.
#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <type_traits>

#include "formats/debezium/java/java_number.h"

namespace outrider {
namespace {

constexpr int kFractionBits = 52;

/// Digits without leading zeros; the number is 0.DIGITS × 10^exponent.
struct Decimal {
  std::array<char, 24> digits{};
  int count = 0;
  int exponent = 0;

  void add(int digit) {
    digits[static_cast<std::size_t>(count++)] = static_cast<char>('0' + digit);
  }
  void round_up();
};

void Decimal::round_up() {
  int i = count - 1;
  while (i > 0 && digits[static_cast<std::size_t>(i)] == '9') {
    digits[static_cast<std::size_t>(i--)] = '0';
  }
  char& digit = digits[static_cast<std::size_t>(i)];
  if (digit == '9') {
    digit = '1';
    ++exponent;
  } else {
    ++digit;
  }
}

/// Java's int or long, which wrap round.
template <typename Unsigned>
class Word {
 public:
  using Signed = std::make_signed_t<Unsigned>;

  static Word make(std::uint64_t factor, int fives, int twos) {
    Word word{static_cast<Unsigned>(factor)};
    for (int i = 0; i < fives; ++i) word.value_ = static_cast<Unsigned>(word.value_ * 5U);
    word.value_ = static_cast<Unsigned>(word.value_ << twos);
    return word;
  }

  void times_ten() { value_ = static_cast<Unsigned>(value_ * 10U); }
  int take_digit(const Word& divisor) {
    const Signed digit = static_cast<Signed>(signed_value() / divisor.signed_value());
    value_ = static_cast<Unsigned>(signed_value() % divisor.signed_value());
    times_ten();
    return static_cast<int>(digit);
  }
  bool overflown() const { return signed_value() <= 0; }
  bool less_than(const Word& other) const { return signed_value() < other.signed_value(); }
  bool reaches(const Word& margin, const Word& limit) const {
    return static_cast<Signed>(static_cast<Unsigned>(value_ + margin.value_)) >
           limit.signed_value();
  }
  int compare_twice(const Word& other) const {
    const auto difference =
        static_cast<Signed>(static_cast<Unsigned>((value_ << 1) - other.value_));
    return difference < 0 ? -1 : (difference > 0 ? 1 : 0);
  }

 private:
  explicit Word(Unsigned value) : value_(value) {}
  Signed signed_value() const { return static_cast<Signed>(value_); }

  Unsigned value_;
};

/// An integer of up to 1,280 bits; the longest that a double needs has less than 1,100.
class Big {
 public:
  static Big make(std::uint64_t factor, int fives, int twos) {
    Big big;
    big.words_[0] = static_cast<std::uint32_t>(factor);
    big.words_[1] = static_cast<std::uint32_t>(factor >> 32U);
    big.size_ = 2;
    constexpr std::uint32_t kFiveToThe13th = 1'220'703'125;
    for (; fives >= 13; fives -= 13) big.multiply(kFiveToThe13th);
    for (; fives > 0; --fives) big.multiply(5);
    for (; twos >= 31; twos -= 31) big.multiply(1U << 31U);
    big.multiply(1U << static_cast<unsigned>(twos));
    return big;
  }

  void times_ten() { multiply(10); }
  int take_digit(const Big& divisor) {
    int digit = 0;
    while (compare(divisor) >= 0) {
      subtract(divisor);
      ++digit;
    }
    times_ten();
    return digit;
  }
  bool overflown() const { return false; }
  bool less_than(const Big& other) const { return compare(other) < 0; }
  /// Here, unlike in int and long, the limit itself counts.
  bool reaches(const Big& margin, const Big& limit) const {
    Big sum = *this;
    sum.add(margin);
    return sum.compare(limit) >= 0;
  }
  int compare_twice(const Big& other) const {
    Big twice = *this;
    twice.multiply(2);
    return twice.compare(other);
  }

 private:
  static constexpr std::size_t kWords = 40;

  void multiply(std::uint32_t factor) {
    std::uint64_t carry = 0;
    for (std::size_t i = 0; i < size_; ++i) {
      carry += std::uint64_t{words_[i]} * factor;
      words_[i] = static_cast<std::uint32_t>(carry);
      carry >>= 32U;
    }
    if (carry != 0 && size_ < kWords) words_[size_++] = static_cast<std::uint32_t>(carry);
  }
  void add(const Big& other) {
    std::uint64_t carry = 0;
    size_ = std::max(size_, other.size_);
    for (std::size_t i = 0; i < size_; ++i) {
      carry += std::uint64_t{words_[i]} + other.words_[i];
      words_[i] = static_cast<std::uint32_t>(carry);
      carry >>= 32U;
    }
    if (carry != 0 && size_ < kWords) words_[size_++] = static_cast<std::uint32_t>(carry);
  }
  void subtract(const Big& other) {
    std::uint64_t borrow = 0;
    for (std::size_t i = 0; i < size_; ++i) {
      const std::uint64_t difference = std::uint64_t{words_[i]} - other.words_[i] - borrow;
      words_[i] = static_cast<std::uint32_t>(difference);
      borrow = (difference >> 32U) != 0 ? 1 : 0;
    }
  }
  int compare(const Big& other) const {
    for (std::size_t i = std::max(size_, other.size_); i-- > 0;) {
      if (words_[i] != other.words_[i]) return words_[i] < other.words_[i] ? -1 : 1;
    }
    return 0;
  }

  std::array<std::uint32_t, kWords> words_{};
  std::size_t size_ = 0;
};

/// number / divisor is the value over 10^exponent, margin half the distance to its neighbours.
template <typename Number>
void take_digits(Number number, const Number& divisor, Number margin, int exponent, Decimal& out) {
  Number tens = divisor;
  tens.times_ten();
  int digit = number.take_digit(divisor);
  margin.times_ten();
  bool low = number.less_than(margin);
  bool high = number.reaches(margin, tens);
  if (digit == 0 && !high) {
    --exponent;  // The estimate was one too high.
  } else {
    out.add(digit);
  }
  if (exponent < -3 || exponent >= 8) low = high = false;  // E notation: one more digit.
  while (!low && !high) {
    digit = number.take_digit(divisor);
    margin.times_ten();
    low = margin.overflown() || number.less_than(margin);
    high = margin.overflown() || number.reaches(margin, tens);
    out.add(digit);
  }
  out.exponent = exponent + 1;
  if (!high) return;
  const int half = low ? number.compare_twice(tens) : 1;
  const bool odd = (out.digits[static_cast<std::size_t>(out.count - 1)] & 1) != 0;
  if (half > 0 || (half == 0 && odd)) out.round_up();
}

/// An integer below 2^63: its digits, less those that the number does not determine.
void integer_digits(std::uint64_t value, int binary_exponent, int significant_bits, Decimal& out) {
  int dropped = 0;
  if (const int spare = binary_exponent - significant_bits - 1; spare > 1) {
    for (std::uint64_t left = std::uint64_t{1} << spare; left >= 10; left /= 10) ++dropped;
  }
  if (dropped > 0) {
    std::uint64_t unit = 1;
    for (int i = 0; i < dropped; ++i) unit *= 10;
    const bool up = value % unit >= unit / 2;
    value = value / unit + (up ? 1 : 0);
  }
  const std::string digits = std::to_string(value);
  out.exponent = dropped + static_cast<int>(digits.size());
  const std::size_t last = digits.find_last_not_of('0');
  out.count = static_cast<int>(last) + 1;
  std::copy_n(digits.begin(), last + 1, out.digits.begin());
}

/// floor(log10), sometimes one too high; the constants are part of the outcome.
int estimate_exponent(std::uint64_t fraction, int binary_exponent) {
  constexpr std::uint64_t kOne = std::uint64_t{1023} << kFractionBits;
  constexpr std::uint64_t kMask = (std::uint64_t{1} << kFractionBits) - 1;
  const double mantissa = std::bit_cast<double>(kOne | (fraction & kMask));
  return static_cast<int>(std::floor((mantissa - 1.5) * 0.289529654 + 0.176091259 +
                                     binary_exponent * 0.301029995663981));
}

/// Bits of 5^power, as Java counts them.
int bits_of_five(int power) {
  static constexpr std::array<int, 27> kBits = {0,  3,  5,  7,  10, 12, 14, 17, 19,
                                                21, 24, 26, 28, 31, 33, 35, 38, 40,
                                                42, 45, 47, 49, 52, 54, 56, 59, 61};
  const auto index = static_cast<std::size_t>(power);
  return index < kBits.size() ? kBits[index] : power * 3;
}

/// `fraction` has its highest bit at position 52; the value is fraction × 2^(exponent - 52).
Decimal to_decimal(std::uint64_t fraction, int binary_exponent, int significant_bits) {
  Decimal out;
  const int zeros = std::countr_zero(fraction);
  const int bits = kFractionBits + 1 - zeros;
  const int tiny = std::max(0, bits - binary_exponent - 1);
  if (tiny == 0 && binary_exponent <= 62) {
    const std::uint64_t value = binary_exponent >= kFractionBits
                                    ? fraction << (binary_exponent - kFractionBits)
                                    : fraction >> (kFractionBits - binary_exponent);
    integer_digits(value, binary_exponent, significant_bits, out);
    return out;
  }
  const int exponent = estimate_exponent(fraction, binary_exponent);
  const int fives = std::max(0, -exponent);
  const int divisor_fives = std::max(0, exponent);
  int twos = fives + tiny + binary_exponent;
  int margin_twos = twos - significant_bits;
  int divisor_twos = divisor_fives + tiny;
  twos -= bits - 1;
  const int common = std::min(twos, divisor_twos);
  twos -= common;
  divisor_twos -= common;
  margin_twos -= common;
  if (bits == 1) --margin_twos;  // Below a power of two the neighbours stand closer.
  if (margin_twos < 0) {
    twos -= margin_twos;
    divisor_twos -= margin_twos;
    margin_twos = 0;
  }
  const int number_bits = bits + twos + bits_of_five(fives);
  const int tens_bits = divisor_twos + 1 + bits_of_five(divisor_fives + 1);
  const auto develop = [&]<typename Number>(std::type_identity<Number>) {
    take_digits(Number::make(fraction >> zeros, fives, twos),
                Number::make(1, divisor_fives, divisor_twos), Number::make(1, fives, margin_twos),
                exponent, out);
  };
  if (number_bits < 32 && tens_bits < 32) {
    develop(std::type_identity<Word<std::uint32_t>>{});
  } else if (number_bits < 64 && tens_bits < 64) {
    develop(std::type_identity<Word<std::uint64_t>>{});
  } else {
    develop(std::type_identity<Big>{});
  }
  return out;
}

std::string to_text(const Decimal& number, bool negative) {
  const std::string_view digits(number.digits.data(), static_cast<std::size_t>(number.count));
  const int exponent = number.exponent;
  std::string text = negative ? "-" : "";
  if (exponent > 0 && exponent < 8) {
    const auto whole = static_cast<std::size_t>(exponent);
    text += digits.substr(0, whole);
    if (digits.size() < whole) text.append(whole - digits.size(), '0');
    text += '.';
    text += digits.size() > whole ? digits.substr(whole) : "0";
  } else if (exponent <= 0 && exponent > -3) {
    text += "0.";
    text.append(static_cast<std::size_t>(-exponent), '0');
    text += digits;
  } else {
    text += digits[0];
    text += '.';
    text += digits.size() > 1 ? digits.substr(1) : "0";
    text += 'E';
    text += std::to_string(exponent - 1);
  }
  return text;
}

/// Of a finite number that is not zero: `fraction` without the hidden bit, `exponent` as stored.
std::string number_text(std::uint64_t fraction, int exponent, int bias, int width, bool negative) {
  int significant = width + 1;
  if (exponent == 0) {  // Subnormal: no hidden bit, fewer significant ones.
    const int shift = std::countl_zero(fraction) - (63 - width);
    fraction <<= shift;
    exponent = 1 - shift;
    significant -= shift;
  } else {
    fraction |= std::uint64_t{1} << width;
  }
  fraction <<= kFractionBits - width;
  return to_text(to_decimal(fraction, exponent - bias, significant), negative);
}

std::string special_text(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  return std::signbit(value) ? "-0.0" : "0.0";
}

}  // namespace

std::string java_double_text(double value) {
  if (!std::isfinite(value) || value == 0) return special_text(value);
  const auto bits = std::bit_cast<std::uint64_t>(value);
  return number_text(bits & ((std::uint64_t{1} << 52U) - 1),
                     static_cast<int>((bits >> 52U) & 2047U), 1023, 52, value < 0);
}

std::string java_float_text(float value) {
  if (!std::isfinite(value) || value == 0) return special_text(value);
  const auto bits = std::bit_cast<std::uint32_t>(value);
  return number_text(bits & ((1U << 23U) - 1), static_cast<int>((bits >> 23U) & 255U), 127, 23,
                     value < 0);
}

}  // namespace outrider
