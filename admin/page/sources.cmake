# The style sheet is compiled in, so the server opens no file.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/style.css)
file(READ ${CMAKE_CURRENT_LIST_DIR}/style.css relmq_style HEX)
string(REGEX REPLACE "(..)" "'\\\\x\\1'," relmq_style "${relmq_style}")
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/page_style.c CONTENT [[
/* Generated from admin/page/style.css. */
#include "admin/page/page.h"
const char relmq__page_style[] = { @relmq_style@ 0 };
]])

list(APPEND relmq_admin_sources
    ${PROJECT_BINARY_DIR}/page_style.c
    admin/page/body.c
    admin/page/chart.c
    admin/page/checks.c
    admin/page/difference.c
    admin/page/html.c
    admin/page/layout.c
    admin/page/loss.c
    admin/page/outbox.c
    admin/page/overview.c
    admin/page/parked.c
    admin/page/preview.c
    admin/page/queues.c
    admin/page/record.c
    admin/page/relays.c
    admin/page/sagas.c
    admin/page/timeline.c)
