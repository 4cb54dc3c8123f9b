/* Terminal output: colors, sanitizing of untrusted strings, and progress lines. */
#ifndef SHOAL_CLI_OUTPUT_H
#define SHOAL_CLI_OUTPUT_H

#include <jansson.h>

#include "model/table/tone.h"
#include "src/cli/cli_internal.h"

/* Returns the escape sequence for a tone (TONE_NONE resets it), or "" if color is off. */
const char *output_tone(const struct cli *cli, enum tone tone);
/* Appends `text` with line breaks and tabs replaced by spaces, and other control characters, which
 * could manipulate a terminal, by '?'. NULL is treated as "". */
void output_plain(struct buf *buf, const char *text);
/* Shortens the digest of each pinned image in `text` to 12 digits and "...", in place. */
void output_shorten_digests(char *text);
/* Returns the width of a UTF-8 string, counting one column per code point. */
size_t output_width(const char *text);
/* Like strcmp(), but compares numbers by value, so that web-9 comes before web-10. */
int output_compare_names(const char *a, const char *b);

/* Prints a line on stderr that the next call overwrites, but only on a terminal.
 * output_progress_end() erases it. */
void output_progress(struct cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void output_progress_end(struct cli *cli);

/* Prints a document on stdout as JSON or YAML with sorted keys. Fails if it is nested too
 * deeply. */
int output_document(struct cli *cli, const json_t *json, bool yaml, struct error *error);
/* GETs `path`, and prints the response in the format of the command's --output option, or else with
 * `show`. The command must declare that option. Returns an exit code. */
int output_response(struct cli *cli, const struct cli_arguments *arguments, const char *path,
                    void (*show)(struct cli *cli, const json_t *response));

/* Prints "Warning: ..." on stderr. */
void output_warning(struct cli *cli, const char *text);
/* Returns true if the user has accepted the warning, or the command averts its harm. It is then not
 * printed. */
bool output_warning_is_settled(const struct cli *cli, const char *text);
/* Flushes stdout and returns `code`, or CLI_FAILURE if writing failed. The failure is reported
 * unless the pipe was closed. */
int output_finish(struct cli *cli, int code);

/* An `on_body` callback that prints a response unmodified. `context` is the `struct cli`. */
bool output_body(void *context, struct bytes data);

#endif
