/* Runs programs of the host, such as systemctl. */
#ifndef SHOAL_OS_PROGRAM_H
#define SHOAL_OS_PROGRAM_H

#include "base/buf.h"
#include "base/error.h"

enum program_output { PROGRAM_SHOW_ALL, PROGRAM_SHOW_ERRORS, PROGRAM_SHOW_NOTHING };

/* Runs a space-separated command line of up to 255 bytes without a shell, and waits for it. Looks
 * for the program in PATH and then in /usr/sbin. Returns its exit status, which is 1 if a signal
 * killed it. Returns -1 if it cannot be started, with ERROR_NOT_FOUND if it is not installed. */
int program_run(const char *command, enum program_output output, struct error *error);
/* Like `program_run`, but appends the program's output to `ret_output` and discards its errors. */
int program_read(const char *command, struct buf *ret_output, struct error *error);
/* Like `program_read`, but kills the program after `timeout_ms`, unless that is -1. It still waits
 * for a program that is stuck in the kernel. */
int program_read_within(const char *command, int timeout_ms, struct buf *ret_output,
                        struct error *error);
/* Like `program_read_within`, with `input` as the standard input unless it is NULL. */
int program_query(const char *command, const char *input, int timeout_ms, struct buf *ret_output,
                  struct error *error);

#endif
