list(APPEND relmq_library_sources
    common/base/array.c
    common/base/backoff.c
    common/base/base64.c
    common/base/buf.c
    common/base/cell.c
    common/base/clock.c
    common/base/code_span.c
    common/base/contact.c
    common/base/db_error_text.c
    common/base/decimal.c
    common/base/error.c
    common/base/failpoint.c
    common/base/fallback.c
    common/base/fit.c
    common/base/hash.c
    common/base/histogram.c
    common/base/host.c
    common/base/idset.c
    common/base/instant.c
    common/base/log.c
    common/base/log_json.c
    common/base/log_output.c
    common/base/loops.c
    common/base/nearest.c
    common/base/opts.c
    common/base/outage.c
    common/base/queue.c
    common/base/redact.c
    common/base/repeats.c
    common/base/shipped.c
    common/base/sentence.c
    common/base/shorten.c
    common/base/temp_file.c
    common/base/thread.c
    common/base/utf8.c
    common/base/uuid.c)

# Where cmake/RelmqInstall.cmake puts the scripts and the manual. A relmq that installs nothing must not include
# GNUInstallDirs, which would choose the folders of the project that embeds it.
if(RELMQ_INSTALL)
  include(GNUInstallDirs)
  set(relmq_data_folder "${CMAKE_INSTALL_FULL_DATADIR}")
  file(RELATIVE_PATH relmq_data_from_bin "${CMAKE_INSTALL_FULL_BINDIR}" "${relmq_data_folder}")
else()
  set(relmq_data_folder "${CMAKE_INSTALL_PREFIX}/share")
  set(relmq_data_from_bin ../share)
endif()
set_property(SOURCE common/base/shipped.c APPEND PROPERTY COMPILE_DEFINITIONS
    RELMQ__DATA_FOLDER="${relmq_data_folder}" RELMQ__DATA_FROM_BIN="${relmq_data_from_bin}")
