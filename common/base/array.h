/* base/array.h - grows an array on the heap. `array` is the address of the array's pointer, and `size` the size of an
 * element. When memory runs out, the array stays as it is. */
#ifndef RELMQ_BASE_ARRAY_H
#define RELMQ_BASE_ARRAY_H

#include <stddef.h>

/** Makes room for an element behind the first `count`. *room is how many fit; it doubles. False: out of memory. */
bool relmq__array_make_room(void *array, size_t count, size_t *room, size_t size);
/** Makes the array `count` + 1 elements long, and zeroes the last. False: out of memory. */
bool relmq__array_extend(void *array, size_t count, size_t size);

#endif
