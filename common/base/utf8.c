/* base/utf8.c - decodes, cuts and fixes UTF-8, and recognises byte order marks. */
#include "base/utf8.h"

#include <string.h>

#include <stdint.h>

size_t relmq__utf8_width(const char *s, size_t n)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	const unsigned char *p = (const unsigned char *) s;
	if (n == 0)
		return 0;
	if (p[0] < 0x80)
		return 1;

	size_t width = 0;
	if (p[0] >= 0xf0 && p[0] < 0xf8)
		width = 4;
	else if (p[0] >= 0xe0 && p[0] < 0xf0)
		width = 3;
	else if (p[0] >= 0xc0 && p[0] < 0xe0)
		width = 2;
	if (width == 0 || n < width)
		return 0;

	uint32_t point = p[0] & (0xffU >> (width + 1));
	for (size_t i = 1; i < width; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return 0;
		point = point << 6 | (p[i] & 0x3fU);
	}

	if (point < least[width] || point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff))
		return 0;
	return width;
}

bool relmq__utf8_ok(const char *s, size_t n)
{
	for (size_t i = 0; i < n;) {
		size_t width = relmq__utf8_width(s + i, n - i);
		if (width == 0)
			return false;
		i += width;
	}
	return true;
}

size_t relmq__utf8_cut(const char *s, size_t n, size_t max)
{
	if (n <= max)
		return n;
	size_t cut = max;
	while (cut > 0 && max - cut < 4 && ((unsigned char) s[cut] & 0xc0) == 0x80)
		cut--;
	return cut;
}

void relmq__utf8_sanitize(char *s, size_t n)
{
	for (size_t i = 0; i < n;) {
		size_t width = relmq__utf8_width(s + i, n - i);
		if (width == 0)
			s[i] = '?';
		i += width > 0 ? width : 1;
	}
}

bool relmq__utf8_plain(const char *s, size_t width)
{
	const unsigned char *c = (const unsigned char *) s;
	if (width == 1)
		return c[0] >= 0x20 && c[0] != 0x7f;
	if (width == 2)
		return !(c[0] == 0xc2 && c[1] < 0xa0) && !(c[0] == 0xd8 && c[1] == 0x9c);
	if (width == 3 && c[0] == 0xe2)
		return !(c[1] == 0x80 && (c[2] == 0x8e || c[2] == 0x8f || (c[2] >= 0xaa && c[2] <= 0xae))) &&
		    !(c[1] == 0x81 && c[2] >= 0xa6 && c[2] <= 0xa9);
	return width != 0;
}

size_t relmq__utf8_bom(const char *s, size_t n)
{
	return n >= 3 && memcmp(s, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

const char *relmq__utf8_other_encoding(const char *s, size_t n)
{
	if (n >= 4 && (memcmp(s, "\xff\xfe\0\0", 4) == 0 || memcmp(s, "\0\0\xfe\xff", 4) == 0))
		return "UTF-32";
	if (n >= 2 && (memcmp(s, "\xff\xfe", 2) == 0 || memcmp(s, "\xfe\xff", 2) == 0))
		return "UTF-16";

	/* Without a byte order mark, every other byte of ASCII text is zero. */
	for (size_t i = 0; i < 2 && n >= 4; i++)
		if (s[i] == 0 && s[i + 2] == 0 && s[1 - i] != 0 && s[3 - i] != 0)
			return "UTF-16";
	return NULL;
}
