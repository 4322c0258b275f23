/* admin/show/page/versions.c - one line about the running versions, which unfolds to a row for each role and
 * version. */
#include <string.h>

#include "admin/show/page/parts.h"

static void write_group(relmq__buf *out, const relmq__seen_process *first, size_t count)
{
	RELMQ__HTML(out, "<li><div class='head'><h3>%s</h3><small>%s</small></div><p class='quiet'>", first->role,
	    relmq__seen_version(first));

	for (const relmq__seen_process *p = first; p < first + count; p++)
		if (p->pid > 0)
			RELMQ__HTML(out, "%sprocess %d on %s", p > first ? " · " : "", (int) p->pid, p->host);
		else
			RELMQ__HTML(out, "%sa process", p > first ? " · " : "");

	for (const relmq__seen_process *p = first; p < first + count; p++)
		if (p->log_dropped > 0)
			RELMQ__HTML(out, " · process %d has dropped %s log lines", (int) p->pid,
			    relmq__label_count(p->log_dropped).text);

	for (const relmq__seen_process *p = first; p < first + count; p++)
		for (size_t i = 0; i < p->fallbacks.count; i++)
			RELMQ__HTML(out, " · process %d: %s", (int) p->pid, p->fallbacks.items[i].text);

	RELMQ__HTML(out, "</p></li>\n");
}

void relmq__page_versions(relmq__buf *out, const relmq__snapshot *s)
{
	if (s->processes.count == 0)
		return;

	const char *version = relmq__seen_version(&s->processes.items[0]);
	for (size_t i = 1; i < s->processes.count; i++)
		if (strcmp(version, relmq__seen_version(&s->processes.items[i])) != 0)
			version = "mixed";

	RELMQ__HTML(out, "<details id='versions'><summary>Versions: %s</summary><ul class='card rows'>\n", version);
	for (size_t i = 0, count; (count = relmq__seen_alike(s, i)) > 0; i += count)
		write_group(out, &s->processes.items[i], count);
	RELMQ__HTML(out, "</ul></details>\n");
}
