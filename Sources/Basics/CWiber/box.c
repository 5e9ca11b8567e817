// The NaCl box from libsodium, whose cipher XSalsa20 is not in swift-crypto.
#include "CWiber.h"

#include <sodium.h>

enum { nonce_size = crypto_box_NONCEBYTES };

int wiber_box_key_pair(unsigned char *public_key, unsigned char *secret_key) {
    return sodium_init() < 0 ? -1 : crypto_box_keypair(public_key, secret_key);
}

int wiber_box_seal(unsigned char *sealed, const unsigned char *bytes, size_t count,
                   const unsigned char *public_key, const unsigned char *secret_key) {
    randombytes_buf(sealed, nonce_size);
    return crypto_box_easy(sealed + nonce_size, bytes, count, sealed, public_key, secret_key);
}

int wiber_box_open(unsigned char *bytes, const unsigned char *sealed, size_t count,
                   const unsigned char *public_key, const unsigned char *secret_key) {
    if (count < nonce_size + crypto_box_MACBYTES) return -1;
    return crypto_box_open_easy(bytes, sealed + nonce_size, count - nonce_size, sealed, public_key,
                                secret_key);
}
