// Memory and reference counts for one thread, in the place of libc's and Swift's; for `./dev campaign` only.
// The layouts are those of Swift 6.3 on 64-bit Linux.
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

// Each class of sizes has a region of addresses, so that an address says its size.
enum { classes = 128, region_bits = 34 };
static const uintptr_t first_region = 1ull << 44;
static void *freed[classes];
static char *unused[classes];
static size_t sizes[classes];

// Steps of 16 bytes up to 512, then four steps to each next power of two.
static unsigned class_for(size_t size) {
    if (size <= 512) return size ? (size + 15) / 16 : 1;
    unsigned power = 63 - __builtin_clzll(size - 1);
    unsigned class = 33 + (power - 9) * 4 + ((size - 1) >> (power - 2) & 3);
    if (class >= classes) __builtin_trap();
    return class;
}

static unsigned class_of(void *block) { return ((uintptr_t)block >> region_bits) % classes; }

__attribute__((noinline)) static void *take_unused(unsigned class) {
    if (!unused[class]) {
        void *region = (void *)(first_region + ((uintptr_t)class << region_bits));
        int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED_NOREPLACE;
        unused[class] = mmap(region, 1ull << region_bits, PROT_READ | PROT_WRITE, flags, -1, 0);
        if (unused[class] != region) __builtin_trap();
        madvise(region, 1ull << region_bits, MADV_HUGEPAGE);
        sizes[class] = class <= 32 ? class * 16 : (5ull + (class - 33) % 4) << (7 + (class - 33) / 4);
        // Not all classes begin in the same set of the cache.
        unused[class] += class * 9173 / sizes[class] * sizes[class];
    }
    unused[class] += sizes[class];
    return unused[class] - sizes[class];
}

static void *take(size_t size, size_t alignment) {
    if (alignment > 16) {
        while (alignment < size) alignment *= 2;
        size = alignment;
    }
    unsigned class = class_for(size);
    void **block = freed[class];
    if (!block) return take_unused(class);
    freed[class] = *block;
    return block;
}

static void give(void *block) {
    *(void **)block = freed[class_of(block)];
    freed[class_of(block)] = block;
}

void *malloc(size_t size) { return take(size, 16); }
void *calloc(size_t count, size_t size) { return memset(take(count * size, 16), 0, count * size); }
void *aligned_alloc(size_t alignment, size_t size) { return take(size, alignment); }
void *memalign(size_t alignment, size_t size) { return take(size, alignment); }
size_t malloc_usable_size(void *block) { return sizes[class_of(block)]; }

int posix_memalign(void **block, size_t alignment, size_t size) {
    *block = take(size, alignment);
    return 0;
}

void free(void *block) {
    if (((uintptr_t)block - first_region) >> region_bits < classes) give(block);
}

void *realloc(void *block, size_t size) {
    if (!block) return take(size, 16);
    if (size <= malloc_usable_size(block)) return block;
    void *larger = memcpy(take(size, 16), block, malloc_usable_size(block));
    give(block);
    return larger;
}

// `counts` is negative where an object is immortal, or has weak references, which `build` rules out.
typedef struct {
    void **type;
    int64_t counts;
} Object;
static const int64_t one_owner = 3, is_ending = 1ll << 32, one_more = 1ll << 33;

typedef __attribute__((swiftcall)) void Deinit(__attribute__((swift_context)) void *);
extern Deinit array_deinit __asm__("$ss23_ContiguousArrayStorageCfD");
extern void swift_deallocObject(void *, size_t, size_t);

// Whether the elements of an array need no destruction, by the flags of their value witnesses.
static bool is_plain(Object *array) {
    uint32_t *witnesses = ((uint32_t **)array->type[12])[-1];
    return !(witnesses[20] & 1 << 16);
}

__attribute__((noinline)) static void end(Object *object) {
    if (object->counts & is_ending) __builtin_trap();
    Deinit *deinit = object->type[-2];
    if (deinit == array_deinit && object->counts == one_owner && is_plain(object)) return give(object);
    object->counts |= is_ending;
    deinit(object);
}

void *alone_allocObject(void *type, size_t size, size_t mask) {
    Object *object = take(size, mask + 1);
    *object = (Object){type, one_owner};
    return object;
}

void alone_deallocObject(Object *object, size_t size, size_t mask) {
    if (object->counts == (is_ending | one_owner)) return give(object);
    swift_deallocObject(object, size, mask);
}

void alone_deallocClassInstance(Object *object, size_t size, size_t mask) {
    alone_deallocObject(object, size, mask);
}

void *alone_retain(Object *object) {
    if ((intptr_t)object > 0 && object->counts >= 0) object->counts += one_more;
    return object;
}

void alone_release(Object *object) {
    if ((intptr_t)object <= 0) return;
    if (object->counts >= one_more) object->counts -= one_more;
    else if (object->counts >= 0) end(object);
}

bool alone_isUniquelyReferenced_nonNull_native(Object *object) {
    return (uint64_t)object->counts < (uint64_t)is_ending;
}

// A string's reference has tags in its spare bits; the highest says that nothing is counted.
static Object *untagged(void *text) { return (Object *)((uintptr_t)text & 0x00fffffffffffff8); }

void *alone_bridgeObjectRetain(void *text) {
    if ((intptr_t)text > 0) alone_retain(untagged(text));
    return text;
}

void alone_bridgeObjectRelease(void *text) {
    if ((intptr_t)text > 0) alone_release(untagged(text));
}
