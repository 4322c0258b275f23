# The style sheet and the script are compiled in, so the server opens no file.
foreach(file style.css live.js)
  get_filename_component(stem ${file} NAME_WE)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/${file})
  file(READ ${CMAKE_CURRENT_LIST_DIR}/${file} hex HEX)
  string(REGEX REPLACE "(..)" "'\\\\x\\1'," relmq_page_${stem} "${hex}")
endforeach()
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/page_style.c CONTENT [[
/* Generated from admin/page/style.css and live.js. */
#include "admin/page/page.h"
const char relmq__page_style[] = { @relmq_page_style@ 0 };
const char relmq__page_script[] = { @relmq_page_live@ 0 };
]])

list(APPEND relmq_admin_sources
    ${PROJECT_BINARY_DIR}/page_style.c
    admin/page/body.c
    admin/page/chart.c
    admin/page/checks.c
    admin/page/difference.c
    admin/page/form.c
    admin/page/html.c
    admin/page/layout.c
    admin/page/loss.c
    admin/page/outbox.c
    admin/page/overview.c
    admin/page/parked.c
    admin/page/plan.c
    admin/page/preview.c
    admin/page/problems.c
    admin/page/queue.c
    admin/page/queues.c
    admin/page/record.c
    admin/page/relays.c
    admin/page/sagas.c
    admin/page/services.c
    admin/page/successes.c
    admin/page/timeline.c
    admin/page/versions.c
    admin/page/view.c
    admin/page/waiting.c)
