// Raw DEFLATE streams for WebSocket messages (RFC 7692), with one reusable compressor per thread.
#include "CWiber.h"

#include <stdlib.h>
#define ZLIB_CONST
#include <zlib.h>

// Negative window bits select a stream without zlib's header and checksum.
enum { window_bits = -15, memory_level = 8, marker_length = 4 };

static _Thread_local z_stream compressor;
static _Thread_local int has_compressor;

size_t wiber_deflate(void *message, size_t capacity, const void *bytes, size_t count) {
    if (!has_compressor) {
        has_compressor = deflateInit2(&compressor, Z_BEST_SPEED, Z_DEFLATED, window_bits,
                                      memory_level, Z_DEFAULT_STRATEGY) == Z_OK;
    }
    if (!has_compressor || deflateReset(&compressor) != Z_OK) return 0;
    compressor.next_in = bytes;
    compressor.avail_in = (uInt)count;
    compressor.next_out = message;
    compressor.avail_out = (uInt)capacity;
    // A full buffer means that the flush may be incomplete.
    if (deflate(&compressor, Z_SYNC_FLUSH) != Z_OK || compressor.avail_out == 0) return 0;
    return capacity - compressor.avail_out - marker_length;
}

void *wiber_inflater_create(void) {
    z_stream *stream = calloc(1, sizeof *stream);
    if (stream && inflateInit2(stream, window_bits) == Z_OK) return stream;
    free(stream);
    return NULL;
}

void wiber_inflater_destroy(void *inflater) {
    inflateEnd(inflater);
    free(inflater);
}

long wiber_inflate(void *inflater, void *bytes, size_t capacity, const void *input, size_t *count) {
    z_stream *stream = inflater;
    stream->next_in = input;
    stream->avail_in = (uInt)*count;
    stream->next_out = bytes;
    stream->avail_out = (uInt)capacity;
    int status = inflate(stream, Z_SYNC_FLUSH);
    *count -= stream->avail_in;
    long length = (long)(capacity - stream->avail_out);
    // More blocks may follow a final one (RFC 7692 §7.2.3.4).
    if (status == Z_STREAM_END) status = inflateReset(stream);
    return status == Z_OK || status == Z_BUF_ERROR ? length : -1;
}
