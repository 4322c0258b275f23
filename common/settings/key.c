/* settings/key.c - names the variable of a key, and writes a decimal number. */
#include "settings/key.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* A list of plain items has a variable as a whole, so an item's index is left out. */
bool relmq__config_variable(const char *path, char name[RELMQ__VARIABLE_SIZE])
{
	(void) snprintf(name, RELMQ__VARIABLE_SIZE, "RELMQ_%.*s", (int) strcspn(path, "["), path);
	for (char *c = name; *c != '\0'; c++)
		*c = (char) (*c == '.' ? '_' : toupper((unsigned char) *c));
	return strstr(path, "].") == NULL;
}

const char *relmq__config_decimal(int64_t thousandths, char text[RELMQ__CONFIG_DECIMAL_SIZE])
{
	unsigned long long n = thousandths > 0 ? (unsigned long long) thousandths : 0;
	int len = snprintf(text, RELMQ__CONFIG_DECIMAL_SIZE, "%llu.%03llu", n / 1000, n % 1000);
	while (text[len - 1] == '0')
		len--;
	text[text[len - 1] == '.' ? len - 1 : len] = '\0';
	return text;
}
