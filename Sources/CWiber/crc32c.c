#include "CWiber.h"

#include <string.h>

// The reflected Castagnoli polynomial (RFC 3720, appendix B.4).
#define POLYNOMIAL 0x82f63b78u

// The instruction takes three cycles, and one can begin in each: long runs go in three lanes of so many bytes.
enum { lane = 512 };

static uint32_t table[256];
// What each of the four bytes of a state becomes while a lane of zeros goes by.
static uint32_t after_lane[4][256];
static int has_instruction;

__attribute__((constructor)) static void prepare(void) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;
        for (int bit = 0; bit < 8; bit++) crc = crc & 1 ? crc >> 1 ^ POLYNOMIAL : crc >> 1;
        table[i] = crc;
    }
    // A CRC is linear: what becomes of single bits says what becomes of all.
    for (int bit = 0; bit < 32; bit++) {
        uint32_t crc = 1u << bit;
        for (int i = 0; i < lane; i++) crc = crc >> 8 ^ table[crc & 0xff];
        for (int byte = 0; byte < 256; byte++) {
            if (byte >> bit % 8 & 1) after_lane[bit / 8][byte] ^= crc;
        }
    }
#if defined(__x86_64__)
    __builtin_cpu_init();
    has_instruction = __builtin_cpu_supports("sse4.2");
#endif
}

uint32_t wiber_crc32c_portable(uint32_t crc, const void *bytes, size_t count) {
    const uint8_t *next = bytes;
    crc = ~crc;
    while (count--) crc = crc >> 8 ^ table[(crc ^ *next++) & 0xff];
    return ~crc;
}

#if defined(__x86_64__)
static uint32_t skip_lane(uint32_t state) {
    return after_lane[0][state & 0xff] ^ after_lane[1][state >> 8 & 0xff]
        ^ after_lane[2][state >> 16 & 0xff] ^ after_lane[3][state >> 24];
}

__attribute__((target("sse4.2"))) static uint64_t add_word(uint64_t state, const uint8_t *bytes) {
    uint64_t word;
    memcpy(&word, bytes, 8);
    return __builtin_ia32_crc32di(state, word);
}

__attribute__((target("sse4.2"))) static uint32_t with_instruction(
    uint32_t crc, const uint8_t *next, size_t count) {
    uint64_t state = ~crc;
    for (; count >= 3 * lane; count -= 3 * lane, next += 3 * lane) {
        uint64_t second = 0, third = 0;
        for (int at = 0; at < lane; at += 8) {
            state = add_word(state, next + at);
            second = add_word(second, next + lane + at);
            third = add_word(third, next + 2 * lane + at);
        }
        state = skip_lane(skip_lane((uint32_t)state) ^ (uint32_t)second) ^ third;
    }
    for (; count >= 8; count -= 8, next += 8) state = add_word(state, next);
    uint32_t rest = (uint32_t)state;
    if (count & 4) {
        uint32_t word;
        memcpy(&word, next, 4);
        rest = __builtin_ia32_crc32si(rest, word);
        next += 4;
    }
    for (count &= 3; count; count--) rest = __builtin_ia32_crc32qi(rest, *next++);
    return ~rest;
}
#endif

uint32_t wiber_crc32c(uint32_t crc, const void *bytes, size_t count) {
#if defined(__x86_64__)
    if (has_instruction) return with_instruction(crc, bytes, count);
#endif
    return wiber_crc32c_portable(crc, bytes, count);
}
