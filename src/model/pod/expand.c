#include "model/pod/expand.h"

#include <string.h>

#include "base/memory.h"

void model_expand(const char *text, model_expand_lookup *lookup, void *context,
                  struct buf *expanded)
{
    /* Found once, to avoid searching for ")" after every "$(". */
    const char *last_end = strrchr(text, ')');
    while (*text != '\0' && !expanded->overflowed) {
        size_t plain = strcspn(text, "$");
        buf_append(expanded, text, plain);
        text += plain;
        if (*text == '\0')
            return;
        bool is_closed = text[1] == '(' && last_end != NULL && last_end > text;
        const char *end = is_closed ? strchr(text + 2, ')') : NULL;
        if (text[1] == '$') {
            buf_append_byte(expanded, '$');
            text += 2;
        } else if (end != NULL) {
            MEM_AUTO char *name = mem_strndup(text + 2, (size_t)(end - text - 2));
            const char *value = lookup(name, context);
            if (value != NULL)
                buf_append_text(expanded, value);
            else
                buf_append(expanded, text, (size_t)(end - text + 1));
            text = end + 1;
        } else {
            buf_append_byte(expanded, '$');
            text++;
        }
    }
}
