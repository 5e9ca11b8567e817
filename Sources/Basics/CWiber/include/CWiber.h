// CRC-32C with CPU instructions, zstd, DEFLATE, and the system calls that Swift lacks.
#pragma once

#include <stddef.h>
#include <stdint.h>

/// Continues a CRC-32C (Castagnoli) over `count` bytes; start with `crc` 0.
uint32_t wiber_crc32c(uint32_t crc, const void *bytes, size_t count);

/// A table-driven CRC-32C, which tests compare with `wiber_crc32c`.
uint32_t wiber_crc32c_portable(uint32_t crc, const void *bytes, size_t count);

/// CLOCK_MONOTONIC in nanoseconds.
uint64_t wiber_monotonic_nanoseconds(void);

/// CLOCK_REALTIME in nanoseconds since 1970-01-01 UTC.
uint64_t wiber_wall_nanoseconds(void);

/// The kernel's maximum error of CLOCK_REALTIME in microseconds, or -1 if it is not synchronized.
int64_t wiber_clock_error_microseconds(void);

/// Syncs the whole file system that holds `descriptor`. Returns 0, or -1 with errno.
int wiber_syncfs(int descriptor);

/// Sends a range of a file to the device and waits, without a sync. Returns 0, or -1 with errno.
int wiber_write_back(int descriptor, int64_t offset, int64_t count);

/// Reads from the page cache without waiting. Returns the number of bytes, or -1 with errno.
int64_t wiber_read_cached(int descriptor, void *bytes, size_t count, int64_t offset);

/// Makes reads leave the file's access time unchanged. Returns 0, or -1 with errno.
int wiber_skip_access_times(int descriptor);

/// Starts to load the memory at `address` into the processor's cache.
static inline void wiber_prefetch(const void *address) { __builtin_prefetch(address); }

/// Takes an exclusive lock without waiting. Returns 0, or -1 with errno (EWOULDBLOCK if held).
int wiber_lock(int descriptor);

/// Returns the free pages inside the heap to the kernel; `free` only shrinks the heap's end.
void wiber_trim_heap(void);

/// Makes `malloc` keep freed allocations of up to `bytes` for reuse.
void wiber_keep_buffers(int bytes);

/// Names the calling thread. The kernel keeps the first 15 bytes.
void wiber_name_thread(const char *name);

/// Requests `signal` for this process when its parent dies. Returns 0, or -1 with errno.
int wiber_signal_on_parent_death(int signal);

/// Adds an action to a `posix_spawn_file_actions_t` that closes every descriptor from `first` on.
int wiber_spawn_close_from(void *actions, int first);

/// Adds an action to a `posix_spawn_file_actions_t` that changes the working directory.
int wiber_spawn_in_directory(void *actions, const char *path);

/// Starts a program in a session of its own, with three `streams`. Returns 0 or an error number.
/// The ID is in `session` before the program runs. The program is killed when this thread ends.
int wiber_start_session(const char *path, char *const *words, char *const *variables,
                        const int *streams, int *session);

/// Sends `signal` to all process groups of `count` sessions. It looks at every process.
void wiber_signal_sessions(const int *sessions, int count, int signal);

/// Forks a process that waits for the end of the pipe `lifeline`, and then kills the `sessions`.
/// They are in shared memory, with 0 for an unused place. Returns its ID, or -1 with errno.
int wiber_start_guardian(int lifeline, int *sessions, int capacity);

/// Makes this process the parent of its orphaned descendants. Returns 0, or -1 with errno.
int wiber_adopt_orphans(void);

/// Waits until any child has ended, and leaves it a zombie. Returns its ID, or -1 with errno.
int wiber_await_ended_child(void);

/// Compresses `count` bytes into a zstd frame of at most `capacity` bytes.
/// Returns the length of the frame, or 0 if it does not fit or compression fails.
size_t wiber_zstd_compress(void *frame, size_t capacity, const void *bytes, size_t count);

/// Decompresses a zstd frame into at most `capacity` bytes.
/// Returns their number, or -1 if the frame is damaged or does not fit.
long wiber_zstd_expand(void *bytes, size_t capacity, const void *frame, size_t count);

/// Compresses `count` bytes, below 4 GiB, into one WebSocket message of less than `capacity` bytes.
/// Returns the length of the message, or 0 if it does not fit or compression fails.
size_t wiber_deflate(void *message, size_t capacity, const void *bytes, size_t count);

/// Returns the state for expanding one DEFLATE stream, or NULL without memory.
void *wiber_inflater_create(void);

/// Frees the result of `wiber_inflater_create`.
void wiber_inflater_destroy(void *inflater);

/// Expands up to `*count` bytes into at most `capacity` bytes, and sets `*count` to those it used.
/// Returns the number of bytes written, or -1 if the stream is damaged.
long wiber_inflate(void *inflater, void *bytes, size_t capacity, const void *input, size_t *count);

/// Writes a bcrypt setting with a random salt to `setting`, which has 64 bytes. Returns 0 or -1.
int wiber_bcrypt_salt(int cost, char *setting);

/// Hashes `password` with the cost and salt of `setting`, which may be a whole hash.
/// Writes the result to `hash`, which has 64 bytes. Returns 0 or -1.
int wiber_bcrypt(const char *password, const char *setting, char *hash);

/// Writes a new Curve25519 key pair, of 32 bytes each. Returns 0 or -1.
int wiber_box_key_pair(unsigned char *public_key, unsigned char *secret_key);

/// Encrypts `count` bytes as a NaCl box with a random nonce.
/// Writes the nonce and the box to `sealed`, which has `count` + 40 bytes. Returns 0 or -1.
int wiber_box_seal(unsigned char *sealed, const unsigned char *bytes, size_t count,
                   const unsigned char *public_key, const unsigned char *secret_key);

/// Decrypts the `count` bytes of `wiber_box_seal` into `bytes`, which has `count` - 40 bytes.
/// Returns 0, or -1 if the box is damaged or was made with other keys.
int wiber_box_open(unsigned char *bytes, const unsigned char *sealed, size_t count,
                   const unsigned char *public_key, const unsigned char *secret_key);
