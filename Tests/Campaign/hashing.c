// One multiplication in the place of Swift's SipHash: nobody attacks a simulated node's dictionaries.
// Each function stands in for the symbol that it names; `build` reads the names from here.
#include <stdint.h>
#include <string.h>

#define INSTEAD_OF(symbol) __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

static uint64_t mix(uint64_t state, uint64_t word) {
    __uint128_t product = (__uint128_t)(state ^ word ^ 0x5555555555555555) * 0x9e3779b97f4a7c15;
    return product ^ product >> 64;
}

static uint64_t mix_bytes(uint64_t state, const uint8_t *bytes, uint64_t count) {
    uint64_t word;
    for (; count >= 8; count -= 8, bytes += 8) {
        memcpy(&word, bytes, 8);
        state = mix(state, word);
    }
    for (word = 0; count; count--) word = word << 8 | bytes[count - 1];
    return mix(state, word);
}

INSTEAD_OF(ss6HasherV5_seedABSi_tcfC)
void hash_begin(__attribute__((swift_indirect_result)) uint64_t *state, uint64_t seed) { *state = seed; }
INSTEAD_OF(ss6HasherV8_combineyySuF)
void hash_word(uint64_t value, SELF uint64_t *state) { *state = mix(*state, value); }
INSTEAD_OF(ss6HasherV8_combineyys6UInt64VF)
void hash_64(uint64_t value, SELF uint64_t *state) { *state = mix(*state, value); }
INSTEAD_OF(ss6HasherV8_combineyys6UInt32VF)
void hash_32(uint32_t value, SELF uint64_t *state) { *state = mix(*state, value); }
INSTEAD_OF(ss6HasherV8_combineyys6UInt16VF)
void hash_16(uint16_t value, SELF uint64_t *state) { *state = mix(*state, value); }
INSTEAD_OF(ss6HasherV8_combineyys5UInt8VF)
void hash_8(uint8_t value, SELF uint64_t *state) { *state = mix(*state, value); }
INSTEAD_OF(ss6HasherV9_finalizeSiyF)
uint64_t hash_end(SELF uint64_t *state) { return *state; }
INSTEAD_OF(ss6HasherV5_hash4seed_S2i_s6UInt64VtFZ)
uint64_t hash_integer(uint64_t seed, uint64_t value) { return mix(seed, value); }
INSTEAD_OF(ss6HasherV5_hash4seed5bytes5countS2i_s6UInt64VSitFZ)
uint64_t hash_short(uint64_t seed, uint64_t value, uint64_t count) { return mix(seed, value); }

INSTEAD_OF(ss6HasherV7combine5bytesySW_tF)
void hash_bytes(uint64_t start, uint64_t end, SELF uint64_t *state) {
    *state = mix_bytes(*state, (uint8_t *)start, end - start);
}

// Up to 15 bytes stand in a string's two words; otherwise the first counts them and the second points.
INSTEAD_OF(sSS4hash4intoys6HasherVz_tF)
void hash_string(uint64_t *state, uint64_t first, void *reference) {
    uint64_t second = (uint64_t)reference;
    if (second >> 61 & 1) {
        *state = mix(*state, first);
        if ((second >> 56 & 15) >= 8) *state = mix(*state, second << 8 >> 8);
    } else {
        if (!(first >> 60 & 1)) __builtin_trap();  // Its bytes are not behind its header.
        *state = mix_bytes(*state, (uint8_t *)(second << 4 >> 4) + 32, first << 16 >> 16);
    }
}
