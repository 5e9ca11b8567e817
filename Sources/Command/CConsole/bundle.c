// Embeds the console's bundle. A missing file is not a build dependency, so ./dev touches this one
// when it first builds the bundle.
#include "CConsole.h"

static const unsigned char script[] = {
#if __has_embed("../../../console/dist/console.js")
#embed "../../../console/dist/console.js" suffix(, )
#endif
    0};

static const unsigned char style[] = {
#if __has_embed("../../../console/dist/console.css")
#embed "../../../console/dist/console.css" suffix(, )
#endif
    0};

wiber_embedded_file wiber_console_script(void) {
    return (wiber_embedded_file){script, sizeof script - 1};
}

wiber_embedded_file wiber_console_style(void) {
    return (wiber_embedded_file){style, sizeof style - 1};
}
