/* Parses the query parameters of a list or watch, other than the selectors. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "src/api/resource/resource.h"

/* Parses a decimal number, which ends at `*ret_end`. */
static bool take_number(const char *text, char **ret_end, uint64_t *ret_number)
{
    errno = 0;
    *ret_number = strtoull(text, ret_end, 10);
    return text[0] >= '0' && text[0] <= '9' && errno == 0;
}

/* Parses an optional number. As in Kubernetes, a negative limit or timeout means none. */
static bool parse_number(struct api_request *request, const char *name, bool is_signed,
                         uint64_t *ret_number)
{
    const char *text = request_query_text(request, name);
    bool negative = is_signed && text[0] == '-';
    char *end = NULL;
    if (text[0] == '\0' || (take_number(text + negative, &end, ret_number) && *end == '\0')) {
        *ret_number = negative ? 0 : *ret_number;
        return true;
    }
    respond_failure(request, 400, "BadRequest", NULL, "%s must be a number, not \"%.40s\"", name,
                    text);
    return false;
}

/* ---- Continue tokens: "REVISION[-LIST-TAKEN].PART.AFTER". Revision 0 continues with the current
 * state. */

void list_token_write(uint64_t revision, struct list_page page, const struct list_cursor *cursor,
                      struct buf *text)
{
    buf_auto_t token = BUF_INIT;
    buf_printf(&token, "%" PRIu64, revision);
    if (page.list_id != 0)
        buf_printf(&token, "-%" PRIu64 "-%" PRIu64, page.list_id, page.taken_count);
    buf_printf(&token, ".%u.%s", cursor->part, cursor->after);
    model_json_write_string(bytes_of_buf(&token), text);
}

static bool take_token(const char *text, struct list_options *options)
{
    char *at = NULL;
    if (!take_number(text, &at, &options->revision))
        return false;
    if (*at == '-' && (!take_number(at + 1, &at, &options->page.list_id) || *at != '-' ||
                       !take_number(at + 1, &at, &options->page.taken_count)))
        return false;
    if (*at != '.' || at[1] < '0' || at[1] > '9' || at[2] != '.' ||
        strlen(at + 3) >= sizeof(options->cursor.after))
        return false;
    options->cursor.part = (unsigned)(at[1] - '0');
    memcpy(options->cursor.after, at + 3, strlen(at + 3) + 1);
    return true;
}

static bool parse_continue(struct api_request *request, struct list_options *options)
{
    const char *problem = NULL;
    if (!options->continues || options->watch)
        return true;
    if (options->revision != 0)
        problem = "specifying resource version is not allowed when using continue";
    else if (!take_token(request_query_text(request, "continue"), options))
        problem = "invalid continue token: list again without it";
    if (problem != NULL)
        respond_failure(request, 400, "BadRequest", NULL, "%s", problem);
    return problem == NULL;
}

/* ---- Combinations of parameters */

/* Returns why the parameters contradict each other, or NULL. */
static const char *contradiction(const struct api_request *request,
                                 const struct list_options *options)
{
    const char *match = request_query_text(request, "resourceVersionMatch");
    bool chooses_initial = request_query_text(request, "sendInitialEvents")[0] != '\0';
    if (chooses_initial && !options->watch)
        return "sendInitialEvents: Forbidden: it applies only to a watch";
    if (match[0] == '\0')
        return NULL;
    if (!string_equal(match, "NotOlderThan") && (!options->exact || options->watch))
        return "resourceVersionMatch: Unsupported value: use NotOlderThan, or Exact for a list";
    if (options->continues)
        return "resourceVersionMatch: Forbidden: it cannot be combined with continue";
    if (options->watch && !chooses_initial)
        return "resourceVersionMatch: Forbidden: in a watch, it requires sendInitialEvents";
    if (!options->watch && request_query_text(request, "resourceVersion")[0] == '\0')
        return "resourceVersionMatch: Forbidden: it requires resourceVersion";
    if (options->exact && options->revision == 0)
        return "resourceVersionMatch: Forbidden: Exact cannot be combined with resourceVersion 0";
    return NULL;
}

bool list_options_parse(struct api_request *request, struct list_options *ret_options)
{
    struct list_options *options = ret_options;
    *options = (struct list_options){
        .watch = request_flag(request, "watch"),
        .exact = string_equal(request_query_text(request, "resourceVersionMatch"), "Exact"),
        .continues = request_query_text(request, "continue")[0] != '\0',
        .bookmarks = request_flag(request, "allowWatchBookmarks"),
        .marks_initial_end = request_flag(request, "sendInitialEvents"),
    };
    if (!parse_number(request, "resourceVersion", false, &options->revision) ||
        !parse_number(request, "limit", true, &options->limit) ||
        !parse_number(request, "timeoutSeconds", true, &options->timeout_s))
        return false;
    /* As in Kubernetes, a client that accepts any version gets one page. Informers start so. */
    if (string_equal(request_query_text(request, "resourceVersion"), "0") && !options->continues)
        options->limit = 0;
    if (options->timeout_s > UINT32_MAX)
        options->timeout_s = 0;
    options->initial_events = request_query_text(request, "sendInitialEvents")[0] != '\0'
                                  ? options->marks_initial_end
                                  : options->revision == 0;
    const char *problem = contradiction(request, options);
    if (problem == NULL)
        return parse_continue(request, options);
    respond_failure(request, 422, "Invalid", NULL, "ListOptions.meta.k8s.io \"\" is invalid: %s",
                    problem);
    return false;
}
