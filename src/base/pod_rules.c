/* The formats of pod fields that both manifest validation and the runtime check. */
#include "base/pod_rules.h"

#include <string.h>

#include "base/text.h"

#define LABEL_CHARS_MAX 63
/* PATH_MAX, including the NUL, and NAME_MAX from linux/limits.h. */
#define PATH_BYTES_MAX 4096
#define PART_BYTES_MAX 255

bool podrules_is_label(const char *text)
{
    if (text == NULL)
        return false;
    size_t chars = strlen(text);
    return chars > 0 && chars <= LABEL_CHARS_MAX &&
           strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == chars && text[0] != '-' &&
           text[chars - 1] != '-';
}

bool podrules_is_path(const char *text)
{
    if (text == NULL || text[0] != '/' || strlen(text) >= PATH_BYTES_MAX)
        return false;
    while (*text != '\0') {
        size_t chars = strcspn(text, "/");
        if (chars > PART_BYTES_MAX || (chars == 2 && string_has_prefix(text, "..")))
            return false;
        text += chars + (text[chars] == '/');
    }
    return true;
}

bool podrules_is_mount_path(const char *text)
{
    if (!podrules_is_path(text))
        return false;
    size_t parts = 0;
    bool in_proc = false;
    while (*text != '\0') {
        size_t chars = strcspn(text, "/");
        if (chars > 0 && !(chars == 1 && text[0] == '.') && parts++ == 0)
            in_proc = chars == 4 && string_has_prefix(text, "proc");
        text += chars + (text[chars] == '/');
    }
    return parts > 0 && !in_proc;
}

static bool is_alnum(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool podrules_is_header_name(const char *text)
{
    if (text == NULL)
        return false;
    for (const char *c = text; *c != '\0'; c++)
        if (!is_alnum(*c) && strchr("!#$%&'*+-.^_`|~", *c) == NULL)
            return false;
    return text[0] != '\0';
}

bool podrules_is_header_value(const char *text)
{
    if (text == NULL)
        return false;
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++)
        if ((*c < 0x20 && *c != '\t') || *c == 0x7f)
            return false;
    return true;
}

bool podrules_is_request_target(const char *text)
{
    if (text == NULL || text[0] != '/')
        return false;
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++)
        if (*c <= 0x20 || *c >= 0x7f)
            return false;
    return true;
}
