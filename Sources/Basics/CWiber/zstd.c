// zstd compression, with one reusable context per thread.
#include "CWiber.h"

#include <zstd.h>

// Compression runs on the shard's event loop, and higher levels gain little.
enum { level = 1 };

static _Thread_local ZSTD_CCtx *compressor;
static _Thread_local ZSTD_DCtx *expander;

size_t wiber_zstd_compress(void *frame, size_t capacity, const void *bytes, size_t count) {
    if (!compressor) compressor = ZSTD_createCCtx();
    if (!compressor) return 0;
    size_t length = ZSTD_compressCCtx(compressor, frame, capacity, bytes, count, level);
    return ZSTD_isError(length) ? 0 : length;
}

long wiber_zstd_expand(void *bytes, size_t capacity, const void *frame, size_t count) {
    if (!expander) expander = ZSTD_createDCtx();
    if (!expander) return -1;
    size_t length = ZSTD_decompressDCtx(expander, bytes, capacity, frame, count);
    return ZSTD_isError(length) ? -1 : (long)length;
}
