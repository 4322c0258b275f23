/* mq/encoding.c - parses the list of codings, and decompresses gzip and deflate with zlib. */
#include "mq/encoding.h"
#include "base/utf8.h"

#define ZLIB_CONST
#include <limits.h>
#include <string.h>
#include <strings.h>
#include <zlib.h>

enum {
	STEP = 16 << 10,
	WRAPPED = MAX_WBITS + 32, /* zlib recognises the headers of gzip and zlib */
	RAW = -MAX_WBITS
};

static const char damaged[] = "is damaged, cut short or not compressed",
                  no_memory[] = "does not fit into memory when decompressed";

amqp_bytes_t relmq__encoding_of(const relmq__msg *m)
{
	return (m->props._flags & AMQP_BASIC_CONTENT_ENCODING_FLAG) != 0 ? m->props.content_encoding : amqp_empty_bytes;
}

const char *relmq__encoding_next(amqp_bytes_t *rest)
{
	static const char *const names[][2] = { { "gzip", "gzip" }, { "x-gzip", "gzip" }, { "deflate", "deflate" },
		{ "br", "br" }, { "zstd", "zstd" }, { "compress", "compress" } };

	while (rest->len > 0) {
		char *word = rest->bytes;
		size_t n = 0;
		while (n < rest->len && strchr(",:; \t", word[n]) == NULL)
			n++;

		size_t taken = n < rest->len ? n + 1 : n;
		*rest = (amqp_bytes_t){ rest->len - taken, word + taken };

		for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
			if (strlen(names[i][0]) == n && strncasecmp(word, names[i][0], n) == 0)
				return names[i][1];
	}
	return NULL;
}

static const char *inflate_all(z_stream *z, int format, relmq__buf *out)
{
	for (;;) {
		z->next_out = (Bytef *) relmq__buf_reserve(out, STEP);
		z->avail_out = STEP;
		if (z->next_out == NULL)
			return no_memory;

		int result = inflate(z, Z_NO_FLUSH);
		out->len += STEP - z->avail_out;
		out->data[out->len] = '\0';

		if (out->len > RELMQ__DECOMPRESSED_MAX)
			return "has more than 32 MiB when decompressed";
		if (result == Z_STREAM_END && z->avail_in == 0)
			return NULL;

		if (result == Z_STREAM_END && format == WRAPPED) /* gzip may have several members */
			result = inflateReset(z);
		if (result != Z_OK)
			return result == Z_MEM_ERROR ? no_memory : damaged;
	}
}

static const char *decompress(amqp_bytes_t compressed, int format, relmq__buf *out)
{
	z_stream z = { .next_in = compressed.bytes, .avail_in = (uInt) compressed.len };
	relmq__buf_reset(out);
	if (compressed.len > UINT_MAX || inflateInit2(&z, format) != Z_OK)
		return no_memory;
	const char *wrong = inflate_all(&z, format, out);
	(void) inflateEnd(&z);
	return wrong;
}

const char *relmq__decompress(amqp_bytes_t encoding, amqp_bytes_t *body, relmq__buf *room)
{
	const char *name = relmq__encoding_next(&encoding);
	if (name == NULL)
		return NULL;

	bool is_deflate = strcmp(name, "deflate") == 0;
	if ((!is_deflate && strcmp(name, "gzip") != 0) || relmq__encoding_next(&encoding) != NULL)
		return "cannot be decompressed: relmq knows gzip and deflate, once";

	/* The name "deflate" stands for two formats: .NET and PHP write it without zlib's header. */
	const char *wrong = decompress(*body, WRAPPED, room);
	if (wrong == damaged && is_deflate)
		wrong = decompress(*body, RAW, room);
	if (wrong == NULL)
		*body = (amqp_bytes_t){ room->len, room->data };
	return wrong;
}

const char *relmq__encoding_decompress(const relmq__msg *m, relmq__buf *room, amqp_bytes_t *body)
{
	*body = m->body;
	return relmq__decompress(relmq__encoding_of(m), body, room);
}

const char *relmq__encoding_json(const relmq__msg *m, relmq__buf *room, amqp_bytes_t *body)
{
	const char *wrong = relmq__encoding_decompress(m, room, body);
	size_t mark = wrong == NULL ? relmq__utf8_bom(body->bytes, body->len) : 0;
	if (mark > 0)
		*body = (amqp_bytes_t){ body->len - mark, (char *) body->bytes + mark };
	return wrong;
}
