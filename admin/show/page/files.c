/* admin/show/page/files.c - compiles the style sheet and the script in, so that the server opens no file. */
#include "admin/show/page/page.h"

static const unsigned char style[] = {
#embed "style.css" suffix(, 0)
};

static const unsigned char script[] = {
#embed "live.js" suffix(, 0)
};

const char *const relmq__page_style = (const char *) style;
const char *const relmq__page_script = (const char *) script;
