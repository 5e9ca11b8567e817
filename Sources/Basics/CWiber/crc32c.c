#include "CWiber.h"

#include <string.h>

// The processor's CRC-32C instructions for 8, 4 and 1 bytes. Other processors use a table.
#if defined(__x86_64__)
#define USES_INSTRUCTION __attribute__((target("sse4.2")))
#define CRC_8 __builtin_ia32_crc32di
#define CRC_4 __builtin_ia32_crc32si
#define CRC_1 __builtin_ia32_crc32qi
#elif defined(__aarch64__) && defined(__linux__)
#include <sys/auxv.h>
#define USES_INSTRUCTION __attribute__((target("crc")))
#define CRC_8(state, word) __builtin_arm_crc32cd((uint32_t)(state), word)
#define CRC_4 __builtin_arm_crc32cw
#define CRC_1 __builtin_arm_crc32cb
#endif

// The reflected Castagnoli polynomial (RFC 3720, appendix B.4).
#define POLYNOMIAL 0x82f63b78u

// The CRC instruction has a latency of three cycles and a throughput of one per cycle. Long inputs
// are therefore processed as three interleaved stripes of this many bytes.
enum { stripe = 512 };

static uint32_t table[256];
// For each of the four bytes of a CRC state, its contribution after a stripe of zeros.
static uint32_t after_stripe[4][256];
#ifdef USES_INSTRUCTION
static int has_instruction;
#endif

__attribute__((constructor)) static void prepare(void) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;
        for (int bit = 0; bit < 8; bit++) crc = crc & 1 ? crc >> 1 ^ POLYNOMIAL : crc >> 1;
        table[i] = crc;
    }
    // A CRC is linear, so the results for single bits determine the whole table.
    for (int bit = 0; bit < 32; bit++) {
        uint32_t crc = 1u << bit;
        for (int i = 0; i < stripe; i++) crc = crc >> 8 ^ table[crc & 0xff];
        for (int byte = 0; byte < 256; byte++) {
            if (byte >> bit % 8 & 1) after_stripe[bit / 8][byte] ^= crc;
        }
    }
#if defined(__x86_64__)
    __builtin_cpu_init();
    has_instruction = __builtin_cpu_supports("sse4.2");
#elif defined(USES_INSTRUCTION)
    has_instruction = (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#endif
}

uint32_t wiber_crc32c_portable(uint32_t crc, const void *bytes, size_t count) {
    const uint8_t *next = bytes;
    crc = ~crc;
    while (count--) crc = crc >> 8 ^ table[(crc ^ *next++) & 0xff];
    return ~crc;
}

#ifdef USES_INSTRUCTION
static uint32_t skip_stripe(uint32_t state) {
    return after_stripe[0][state & 0xff] ^ after_stripe[1][state >> 8 & 0xff]
        ^ after_stripe[2][state >> 16 & 0xff] ^ after_stripe[3][state >> 24];
}

USES_INSTRUCTION static uint64_t add_word(uint64_t state, const uint8_t *bytes) {
    uint64_t word;
    memcpy(&word, bytes, 8);
    return CRC_8(state, word);
}

USES_INSTRUCTION static uint32_t with_instruction(uint32_t crc, const uint8_t *next, size_t count) {
    uint64_t state = ~crc;
    for (; count >= 3 * stripe; count -= 3 * stripe, next += 3 * stripe) {
        uint64_t second = 0, third = 0;
        for (int at = 0; at < stripe; at += 8) {
            state = add_word(state, next + at);
            second = add_word(second, next + stripe + at);
            third = add_word(third, next + 2 * stripe + at);
        }
        state = skip_stripe(skip_stripe((uint32_t)state) ^ (uint32_t)second) ^ third;
    }
    for (; count >= 8; count -= 8, next += 8) state = add_word(state, next);
    uint32_t rest = (uint32_t)state;
    if (count & 4) {
        uint32_t word;
        memcpy(&word, next, 4);
        rest = CRC_4(rest, word);
        next += 4;
    }
    for (count &= 3; count; count--) rest = CRC_1(rest, *next++);
    return ~rest;
}
#endif

uint32_t wiber_crc32c(uint32_t crc, const void *bytes, size_t count) {
#ifdef USES_INSTRUCTION
    if (has_instruction) return with_instruction(crc, bytes, count);
#endif
    return wiber_crc32c_portable(crc, bytes, count);
}
