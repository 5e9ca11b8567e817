#ifndef CCONSOLE_H
#define CCONSOLE_H

#include <stddef.h>

/// The bytes of a file in the binary. `count` is 0 if the file did not exist at build time.
typedef struct {
    const unsigned char *bytes;
    size_t count;
} wiber_embedded_file;

/// console/dist/console.js
wiber_embedded_file wiber_console_script(void);

/// console/dist/console.css
wiber_embedded_file wiber_console_style(void);

#endif
