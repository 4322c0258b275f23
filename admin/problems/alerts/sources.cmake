foreach(name alerts history merge notifier spool store tickets)
  list(APPEND relmq_admin_sources admin/problems/alerts/${name}.c)
endforeach()
