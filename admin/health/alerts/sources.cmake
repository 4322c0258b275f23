foreach(name alerts command formats history merge notifier spool store tickets)
  list(APPEND relmq_admin_sources admin/health/alerts/${name}.c)
endforeach()
