// bcrypt from libcrypt, whose work area is too large for Swift to import.
#define _DEFAULT_SOURCE
#include "CWiber.h"

#include <crypt.h>
#include <string.h>

enum { capacity = 64 };

int wiber_bcrypt_salt(int cost, char *setting) {
    return crypt_gensalt_rn("$2a$", cost, NULL, 0, setting, capacity) ? 0 : -1;
}

int wiber_bcrypt(const char *password, const char *setting, char *hash) {
    struct crypt_data data = {0};
    const char *result = crypt_rn(password, setting, &data, sizeof data);
    int status = result && strlen(result) < capacity ? 0 : -1;
    if (status == 0) strcpy(hash, result);
    explicit_bzero(&data, sizeof data);
    return status;
}
