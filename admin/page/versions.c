/* admin/page/versions.c - the running processes, a row for each role and version. */
#include "admin/page/parts.h"

static void write_group(relmq__buf *out, const relmq__seen_process *first, size_t count)
{
	RELMQ__HTML(out, "<li><div class='head'><h3>%s</h3><small>%s</small></div><p class='quiet'>", first->role,
	    relmq__seen_version(first));
	for (const relmq__seen_process *p = first; p < first + count; p++)
		if (p->pid > 0)
			RELMQ__HTML(out, "%sprocess %d on %s", p > first ? " · " : "", (int) p->pid, p->host);
		else
			RELMQ__HTML(out, "%sa process", p > first ? " · " : "");
	RELMQ__HTML(out, "</p></li>\n");
}

void relmq__page_versions(relmq__buf *out, const relmq__snapshot *s)
{
	if (s->processes.count == 0)
		return;
	RELMQ__HTML(out, "<section id='versions'><h2>Versions</h2><ul class='card rows'>\n");
	for (size_t i = 0, count; (count = relmq__seen_alike(s, i)) > 0; i += count)
		write_group(out, &s->processes.items[i], count);
	RELMQ__HTML(out, "</ul></section>\n");
}
