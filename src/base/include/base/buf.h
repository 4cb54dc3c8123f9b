/* A growable byte buffer with a size limit. An append that would exceed `limit_bytes` appends
 * nothing and sets the sticky flag `overflowed`, so callers check once at the end.
 *
 * Invariants: `data` is NULL only if the buffer is empty, `size_bytes` <= `capacity_bytes`, and a
 * NUL follows the contents so that they can be used as a C string. */
#ifndef SHOAL_BASE_BUF_H
#define SHOAL_BASE_BUF_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

struct buf {
    uint8_t *data;
    size_t size_bytes;
    size_t capacity_bytes;
    size_t limit_bytes; /* 0 for BUF_LIMIT_BYTES_DEFAULT. */
    bool overflowed;
};

/* Default size limit of a buffer. It is larger than anything that Shoal needs to keep in one
 * buffer. */
#define BUF_LIMIT_BYTES_DEFAULT ((size_t)64 << 20)

/* A borrowed byte range. */
struct bytes {
    const uint8_t *data;
    size_t size_bytes;
};

#define BUF_INIT                                                                                   \
    (struct buf)                                                                                   \
    {                                                                                              \
        .data = NULL                                                                               \
    }

void buf_init(struct buf *buf, size_t limit_bytes);
void buf_fini(struct buf *buf);  /* Frees the memory; the buffer can be reused. */
void buf_clear(struct buf *buf); /* Empties the buffer but keeps its memory. */
void buf_append(struct buf *buf, const void *data, size_t size_bytes);
void buf_append_byte(struct buf *buf, uint8_t byte);
void buf_append_text(struct buf *buf, const char *text);
void buf_printf(struct buf *buf, const char *format, ...) __attribute__((format(printf, 2, 3)));
void buf_vprintf(struct buf *buf, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));
/* Removes up to `size_bytes` from the front. O(remaining bytes). */
void buf_consume(struct buf *buf, size_t size_bytes);
/* Returns the contents as a C string, valid until the next change. Never NULL. */
const char *buf_text(const struct buf *buf);
/* Returns the memory, which the caller frees with `mem_free`, and leaves the buffer empty. Never
 * NULL. */
uint8_t *buf_take(struct buf *buf, size_t *ret_size_bytes);

/* The type of a local buffer that is freed when it goes out of scope, like jansson's json_auto_t.
 * Initialize it where it is declared, and never copy the struct. */
#define buf_auto_t __attribute__((cleanup(buf_fini))) struct buf

#endif
