# The style sheet and the script are compiled in, so the server opens no file.
foreach(file style.css live.js)
  get_filename_component(stem ${file} NAME_WE)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/${file})
  file(READ ${CMAKE_CURRENT_LIST_DIR}/${file} hex HEX)
  string(REGEX REPLACE "(..)" "'\\\\x\\1'," relmq_page_${stem} "${hex}")
endforeach()
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/page_style.c CONTENT [[
/* Generated from admin/show/page/style.css and live.js. */
#include "admin/show/page/page.h"
const char relmq__page_style[] = { @relmq_page_style@ 0 };
const char relmq__page_script[] = { @relmq_page_live@ 0 };
]])

list(APPEND relmq_admin_sources
    ${PROJECT_BINARY_DIR}/page_style.c
    admin/show/page/body.c
    admin/show/page/chart.c
    admin/show/page/checks.c
    admin/show/page/difference.c
    admin/show/page/form.c
    admin/show/page/html.c
    admin/show/page/layout.c
    admin/show/page/loss.c
    admin/show/page/outbox.c
    admin/show/page/overview.c
    admin/show/page/parked.c
    admin/show/page/plan.c
    admin/show/page/preview.c
    admin/show/page/problems.c
    admin/show/page/queue.c
    admin/show/page/queues.c
    admin/show/page/record.c
    admin/show/page/relays.c
    admin/show/page/sagas.c
    admin/show/page/services.c
    admin/show/page/successes.c
    admin/show/page/timeline.c
    admin/show/page/versions.c
    admin/show/page/view.c
    admin/show/page/waiting.c)
