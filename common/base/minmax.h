/* base/minmax.h - the smaller and the larger of two numbers. Each argument is evaluated once, and the result has the
 * type of their sum. */
#ifndef RELMQ_BASE_MINMAX_H
#define RELMQ_BASE_MINMAX_H

#define RELMQ__DEFINE_MIN_MAX(suffix, type)                    \
	static inline type relmq__min_##suffix(type a, type b) \
	{                                                      \
		return a < b ? a : b;                          \
	}                                                      \
	static inline type relmq__max_##suffix(type a, type b) \
	{                                                      \
		return a > b ? a : b;                          \
	}

RELMQ__DEFINE_MIN_MAX(i, int)
RELMQ__DEFINE_MIN_MAX(u, unsigned)
RELMQ__DEFINE_MIN_MAX(l, long)
RELMQ__DEFINE_MIN_MAX(ul, unsigned long)
RELMQ__DEFINE_MIN_MAX(ll, long long)
RELMQ__DEFINE_MIN_MAX(ull, unsigned long long)
RELMQ__DEFINE_MIN_MAX(d, double)

/* clang-format off */
#define RELMQ__FOR_TYPE_OF(number, name)                                                  \
	_Generic((number), int: name##_i, unsigned: name##_u, long: name##_l,             \
	    unsigned long: name##_ul, long long: name##_ll, unsigned long long: name##_ull, \
	    double: name##_d)
/* clang-format on */

#define relmq__min(a, b) RELMQ__FOR_TYPE_OF((a) + (b), relmq__min)(a, b)
#define relmq__max(a, b) RELMQ__FOR_TYPE_OF((a) + (b), relmq__max)(a, b)

#endif
