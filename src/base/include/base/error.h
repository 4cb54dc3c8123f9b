/* Errors as plain data, without pointers, so that a process can send one over a pipe. The caller
 * owns the struct, the callee fills it, callers add context, and the outermost one reports it once.
 *
 * Functions that can fail return 0 or -1 and take `struct error *error` last. On -1, the error is
 * filled and `ret_` outputs are unchanged. On 0, the error must be unchanged, because callers may
 * test only its code: a function that tolerates a failure uses a local error, or clears this one.
 * Stale or malicious network input yields a result code instead of an error. */
#ifndef SHOAL_BASE_ERROR_H
#define SHOAL_BASE_ERROR_H

#include <stdint.h>

#define ERROR_MESSAGE_BYTES_MAX 1024

/* The message for a write with an outdated resourceVersion. Kubernetes clients match on this text.
 */
#define CONFLICT_MESSAGE                                                                           \
    "the object has been modified; please apply your changes to the latest version and try again"

enum error_code {
    ERROR_NONE = 0,
    ERROR_INVALID, /* Invalid user input; the message describes what is expected. */
    ERROR_NOT_FOUND,
    ERROR_EXISTS,
    ERROR_CONFLICT, /* A precondition (resourceVersion, UID) failed. */
    ERROR_LIMIT,    /* A documented limit was reached. */
    ERROR_IO,       /* A system call failed; see `errnum`. */
    ERROR_NO_SPACE, /* The disk is full. */
    ERROR_CORRUPT,  /* Stored or received data failed verification. */
    ERROR_DENIED,   /* Permission denied, or wrong key. */
    ERROR_TIMEOUT,
    ERROR_UNAVAILABLE, /* Temporarily unavailable; retry later or on another node. */
    ERROR_UNSUPPORTED, /* The request is valid but not supported. */
    ERROR_INTERNAL,
};

/* See base/status/cause.h. It is not included, so that a new cause does not recompile every file.
 */
enum cause : uint16_t;

struct error {
    enum error_code code;
    enum cause cause; /* Refines `code` for the few callers that need more; usually CAUSE_NONE. */
    int errnum;       /* errno of the failed call, or 0. */
    char message[ERROR_MESSAGE_BYTES_MAX];
};

#define ERROR_INIT                                                                                 \
    (struct error)                                                                                 \
    {                                                                                              \
        .code = ERROR_NONE                                                                         \
    }

/* Fills `error`, which must not be NULL, and returns -1 for use in `return error_set(...)`. */
int error_set(struct error *error, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Like `error_set`, but with a cause. */
int error_set_cause(struct error *error, enum error_code code, enum cause cause, const char *format,
                    ...) __attribute__((format(printf, 4, 5)));

/* Like `error_set`, but appends ": " and the description of `errnum`. ENOSPC and EDQUOT become
 * ERROR_NO_SPACE, ENOENT becomes ERROR_NOT_FOUND, and all others ERROR_IO. */
int error_set_errno(struct error *error, int errnum, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Prepends the formatted string and ": " to the message, truncating its end if necessary. Returns
 * -1. */
int error_prefix(struct error *error, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns a name such as "not found" for logs and JSON. Never NULL. */
const char *error_code_name(enum error_code code);

#endif
