#include "src/cli/output/output.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/text.h"
#include "model/encoding/yaml_writer.h"

const char *output_tone(const struct cli *cli, enum tone tone)
{
    static const char *const escapes[] = {
        [TONE_NONE] = "\033[0m",  [TONE_BOLD] = "\033[1m",  [TONE_DIM] = "\033[2m",
        [TONE_GOOD] = "\033[32m", [TONE_WARN] = "\033[33m", [TONE_BAD] = "\033[31m",
    };
    return cli->io.color ? escapes[tone] : "";
}

void output_plain(struct buf *buf, const char *text)
{
    const unsigned char *c = (const unsigned char *)(string_or_empty(text));
    for (; *c != '\0'; c++) {
        if (*c == '\n' || *c == '\t' || *c == '\r')
            buf_append_byte(buf, ' ');
        else if (*c < 0x20 || *c == 0x7f)
            buf_append_byte(buf, '?');
        else if (*c == 0xc2 && c[1] >= 0x80 && c[1] < 0xa0) { /* C1 controls, U+0080 to U+009F. */
            buf_append_byte(buf, '?');
            c++;
        } else
            buf_append_byte(buf, *c);
    }
}

void output_shorten_digests(char *text)
{
    static const char prefix[] = "@sha256:", ellipsis[] = "...";
    enum { DIGITS_COUNT = 64, SHOWN_COUNT = 12 };
    for (char *digits = text; (digits = strstr(digits, prefix)) != NULL;) {
        digits += strlen(prefix);
        if (strspn(digits, "0123456789abcdef") != DIGITS_COUNT)
            continue;
        const char *rest = digits + DIGITS_COUNT;
        memmove(stpcpy(digits + SHOWN_COUNT, ellipsis), rest, strlen(rest) + 1);
    }
}

size_t output_width(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++)
        width += ((unsigned char)*text & 0xc0) != 0x80; /* Skip UTF-8 continuation bytes. */
    return width;
}

void output_progress(struct cli *cli, const char *format, ...)
{
    va_list arguments;
    if (!cli->io.err_terminal)
        return;
    va_start(arguments, format);
    fputs("\r\033[K", cli->io.err);
    vfprintf(cli->io.err, format, arguments);
    (void)fflush(cli->io.err);
    va_end(arguments);
}

void output_progress_end(struct cli *cli)
{
    output_progress(cli, "%s", "");
}

/* Prints the JSON string `sorted` as YAML, preserving its key order. */
static int put_yaml(struct cli *cli, const char *sorted, struct error *error)
{
    buf_auto_t yaml = BUF_INIT;
    json_auto_t *json = json_loads(sorted, 0, NULL);
    int result = model_yaml_write(json, &yaml, error);
    if (result == 0)
        fwrite(buf_text(&yaml), 1, yaml.size_bytes, cli->io.out);
    return result;
}

int output_document(struct cli *cli, const json_t *json, bool yaml, struct error *error)
{
    int result = 0;
    char *text = json_dump_text(json, JSON_SORT_KEYS | (yaml ? JSON_COMPACT : JSON_INDENT(2)));
    if (text == NULL)
        return error_set(error, ERROR_LIMIT, "the agent's response is nested too deeply to print");
    if (yaml)
        result = put_yaml(cli, text, error);
    else
        fprintf(cli->io.out, "%s\n", text);
    free(text);
    return result;
}

int output_response(struct cli *cli, const struct cli_arguments *arguments, const char *path,
                    void (*show)(struct cli *cli, const json_t *response))
{
    struct error error = ERROR_INIT;
    json_auto_t *response = NULL;
    const char *format = cli_value(arguments, "output");
    if (cli_get(cli, arguments, path, &response, &error) < 0)
        return cli_fail(cli, &error);
    if (format == NULL)
        show(cli, response);
    else if (output_document(cli, response, string_equal(format, "yaml"), &error) < 0)
        return cli_fail(cli, &error);
    return CLI_OK;
}

bool output_warning_is_settled(const struct cli *cli, const char *text)
{
    return json_object_get(cli->confirmed, text) != NULL ||
           (cli->averted_harm != NULL && string_has_prefix(text, cli->averted_harm));
}

void output_warning(struct cli *cli, const char *text)
{
    buf_auto_t plain = BUF_INIT;
    if (output_warning_is_settled(cli, text))
        return;
    output_plain(&plain, string_has_prefix(text, "warning: ") ? text + 9 : text);
    fprintf(cli->io.err, "Warning: %s\n", buf_text(&plain));
}

/* Returns the number of digits of the number at `text`. A leading zero is not part of one. */
static size_t number_length(const char *text)
{
    return text[0] != '0' ? strspn(text, "0123456789") : 0;
}

int output_compare_names(const char *a, const char *b)
{
    for (;;) {
        const size_t a_digits = number_length(a), b_digits = number_length(b);
        if (a_digits > 0 && b_digits > 0 && a_digits != b_digits)
            return a_digits < b_digits ? -1 : 1;
        const size_t length = a_digits > 0 && b_digits > 0 ? a_digits : 1;
        const int order = strncmp(a, b, length);
        if (order != 0 || a[0] == '\0')
            return order;
        a += length;
        b += length;
    }
}

/* Returns true if the reader has closed the pipe, which is not worth reporting. */
static bool is_closed_pipe(FILE *file)
{
    struct pollfd poll_fd = {.fd = fileno(file), .events = POLLOUT};
    return poll(&poll_fd, 1, 0) == 1 && (poll_fd.revents & (POLLERR | POLLHUP)) != 0;
}

int output_finish(struct cli *cli, int code)
{
    if (fflush(cli->io.out) == 0 && ferror(cli->io.out) == 0)
        return code;
    if (!is_closed_pipe(cli->io.out))
        fprintf(cli->io.err, "shoal: cannot write the output: %s\n",
                errno != 0 ? strerror(errno) : "unknown error");
    return CLI_FAILURE;
}

bool output_body(void *context, struct bytes data)
{
    struct cli *cli = context;
    return fwrite(data.data, 1, data.size_bytes, cli->io.out) == data.size_bytes &&
           fflush(cli->io.out) == 0;
}
