/* spans/otel.c - reads each variable, and logs no value that may be secret. */
#include "spans/otel.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <relmq/version.h>

#include "base/host.h"
#include "base/log.h"
#include "spans/protobuf.h"

enum { TIMEOUT_MS = 10000, DELAY_MS = 1000, MS_MAX = 3600 * 1000 };

/* Names the OTLP variable for traces if that is set, or else the one for all signals. */
#define OTLP(name) either("OTEL_EXPORTER_OTLP_TRACES_" name, "OTEL_EXPORTER_OTLP_" name)

static char *value_of(const char *variable)
{
	static char none[] = "";
	char *value = getenv(variable);
	return value != NULL ? value : none;
}

static const char *either(const char *first, const char *second)
{
	return value_of(first)[0] != '\0' ? first : second;
}

static int64_t read_ms(const char *variable, int64_t otherwise)
{
	char *text = value_of(variable), *end;
	long long ms = strtoll(text, &end, 10);
	if (*end == '\0' && ms > 0 && ms <= MS_MAX)
		return ms;

	if (text[0] != '\0')
		LOG_WARN("spans", "%s must be milliseconds from 1 to %d: using %lld", variable, MS_MAX,
		    (long long) otherwise);
	return otherwise;
}

/* --- lists of NAME=VALUE ---------------------------------------------------------------------- */

/* Returns the text trimmed and percent-decoded; free it with curl_free(). NULL: empty, or with a control character. */
static char *decode(const char *text, size_t len)
{
	int n = 0;
	for (; len > 0 && isspace((unsigned char) text[0]); len--)
		text++;
	while (len > 0 && isspace((unsigned char) text[len - 1]))
		len--;

	char *plain = len > 0 ? curl_easy_unescape(NULL, text, (int) len, &n) : NULL;
	while (n > 0 && !iscntrl((unsigned char) plain[n - 1]))
		n--;

	if (n == 0)
		return plain;
	curl_free(plain);
	return NULL;
}

static bool read_pair(json_t *pairs, const char *text, size_t len)
{
	size_t before = strcspn(text, "=,");
	char *name = decode(text, before), *value = before < len ? decode(text + before + 1, len - before - 1) : NULL;
	bool ok = name != NULL && value != NULL && strpbrk(name, " :") == NULL &&
	    json_object_set_new(pairs, name, json_string(value)) == 0;
	curl_free(name);
	curl_free(value);
	return ok;
}

/* Adds the variable's NAME=VALUE entries to the object `pairs`, and returns `pairs`. */
static json_t *read_pairs(const char *variable, json_t *pairs)
{
	const char *at = value_of(variable);
	for (size_t number = 1, len; *at != '\0'; number++, at += len + (at[len] == ',')) {
		len = strcspn(at, ",");
		if (strspn(at, " ") < len && !read_pair(pairs, at, len))
			LOG_WARN("spans", "%s: entry %zu is not NAME=VALUE, and is left out", variable, number);
	}
	return pairs;
}

static bool read_headers(relmq__otel *o)
{
	const char *name;
	json_t *value, *pairs = read_pairs(OTLP("HEADERS"), json_object());
	relmq__buf line = { 0 };
	o->headers = curl_slist_append(NULL, "Content-Type: application/x-protobuf");
	bool ok = o->headers != NULL && curl_slist_append(o->headers, "Expect:") != NULL;

	json_object_foreach (pairs, name, value) {
		relmq__buf_reset(&line);
		relmq__buf_addf(&line, "%s: %s", name, json_string_value(value));
		ok = ok && !line.failed && curl_slist_append(o->headers, line.data) != NULL;
	}

	relmq__http_note_headers("spans", o->headers);
	relmq__buf_free(&line);
	json_decref(pairs);
	return ok;
}

static bool read_resource(relmq__otel *o)
{
	enum { ATTRIBUTES = 1 };
	char host[256];
	const char *name;
	json_t *value;
	relmq__host_name(host, sizeof(host));

	json_t *pairs = read_pairs("OTEL_RESOURCE_ATTRIBUTES",
	    json_pack("{ss ss ss}", "service.name", program_invocation_short_name, "service.version", RELMQ_VERSION,
	        "host.name", host));
	if (value_of("OTEL_SERVICE_NAME")[0] != '\0')
		(void) json_object_set_new(pairs, "service.name", json_string(value_of("OTEL_SERVICE_NAME")));

	json_object_foreach (pairs, name, value) {
		relmq__proto_attribute(&o->resource, ATTRIBUTES, name, json_string_value(value), 0);
	}
	json_decref(pairs);
	return !o->resource.failed;
}

/* --- whether to send, and where ---------------------------------------------------------------- */

static bool is_turned_on(void)
{
	const char *exporters = value_of("OTEL_TRACES_EXPORTER");
	if (value_of(OTLP("ENDPOINT"))[0] == '\0' || strcasecmp(value_of("OTEL_SDK_DISABLED"), "true") == 0 ||
	    strcasecmp(exporters, "none") == 0)
		return false;

	if (exporters[0] == '\0' || strcasestr(exporters, "otlp") != NULL)
		return true;
	LOG_WARN("spans", "OTEL_TRACES_EXPORTER is \"%s\", and relmq has only otlp: no spans are sent", exporters);
	return false;
}

/* An endpoint for http/json takes protobuf too, as OTLP recommends. gRPC has another port, so no spans are sent. */
static bool is_protocol_usable(void)
{
	const char *variable = OTLP("PROTOCOL"), *protocol = value_of(variable);
	if (protocol[0] == '\0' || strcasecmp(protocol, "http/protobuf") == 0)
		return true;
	bool is_json = strcasecmp(protocol, "http/json") == 0;
	LOG_WARN("spans", "%s is \"%s\", and relmq speaks only http/protobuf: %s", variable, protocol,
	    is_json ? "sending that instead" : "no spans are sent; set that, with the collector's HTTP port (4318)");
	return is_json;
}

/* Appends /v1/traces to a general endpoint, before any query. An endpoint for traces is used as it is. */
static bool read_url(relmq__otel *o)
{
	const char *variable = OTLP("ENDPOINT"), *url = value_of(variable);
	size_t len = strcspn(url, "?#");

	relmq__buf_add(&o->url, url, len);
	if (strstr(variable, "_TRACES_") == NULL)
		relmq__buf_adds(&o->url, len > 0 && url[len - 1] == '/' ? "v1/traces" : "/v1/traces");
	relmq__buf_adds(&o->url, url + len);

	if ((strncasecmp(url, "http://", 7) == 0 || strncasecmp(url, "https://", 8) == 0) && !o->url.failed &&
	    relmq__http_server(o->url.data, o->server))
		return true;

	LOG_WARN("spans", "%s must be an http:// or https:// URL: no spans are sent", variable);
	return false;
}

bool relmq__otel_read(relmq__otel *o)
{
	if (!is_turned_on() || !is_protocol_usable() || !read_url(o))
		return false;

	o->tls = (relmq__tls_settings){ .verify = true,
		.ca_file = value_of(OTLP("CERTIFICATE")),
		.cert_file = value_of(OTLP("CLIENT_CERTIFICATE")),
		.key_file = value_of(OTLP("CLIENT_KEY")) };
	o->timeout_ms = read_ms(OTLP("TIMEOUT"), TIMEOUT_MS);
	o->delay_ms = read_ms("OTEL_BSP_SCHEDULE_DELAY", DELAY_MS);

	if (read_headers(o) && read_resource(o))
		return true;
	LOG_WARN("spans", "out of memory: no spans are sent");
	return false;
}
