#include "src/node/registry/challenge.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"

/* RFC 9110 5.6.2 */
static bool is_token_char(char c)
{
    return isalnum((unsigned char)c) || (c != '\0' && strchr("!#$%&'*+-.^_`|~", c) != NULL);
}

static const char *skip_blanks(const char *text)
{
    return text + strspn(text, " \t");
}

/* Reads a token or quoted string (RFC 9110 5.6.4) into `value`. Returns NULL if it is invalid or
 * too long. */
static const char *read_value(const char *text, char value[static CHALLENGE_TEXT_BYTES_MAX])
{
    size_t size_bytes = 0;
    bool quoted = *text == '"';
    text += quoted;
    while (quoted ? *text != '"' : is_token_char(*text)) {
        if (quoted && *text == '\\')
            text++;
        if (*text < ' ' || *text > '~' || size_bytes == CHALLENGE_TEXT_BYTES_MAX - 1)
            return NULL;
        value[size_bytes++] = *text++;
    }
    value[size_bytes] = '\0';
    return text + quoted;
}

static void keep(struct challenge *challenge, const char *name, size_t name_bytes,
                 const char *value)
{
    const struct {
        const char *name;
        char *text;
    } fields[] = {
        {"realm", challenge->realm}, {"service", challenge->service}, {"scope", challenge->scope}};
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
        if (strlen(fields[i].name) == name_bytes &&
            strncasecmp(fields[i].name, name, name_bytes) == 0)
            memcpy(fields[i].text, value, strlen(value) + 1);
}

/* challenge = scheme [ 1*SP ( token68 / #( name "=" value ) ) ]. A word before "=" is a parameter,
 * and any other word starts a challenge. */
bool challenge_find(const char *value, const char *scheme, struct challenge *ret_challenge)
{
    struct challenge challenge = {.realm = ""};
    char text[CHALLENGE_TEXT_BYTES_MAX];
    bool found = false;
    while (*(value += strspn(value, " \t,")) != '\0') {
        const char *word = value;
        while (is_token_char(*value))
            value++;
        size_t word_bytes = (size_t)(value - word);
        const char *next = skip_blanks(value);
        if (word_bytes == 0)
            return false;
        if (*next == '=') {
            value = read_value(skip_blanks(next + 1), text);
            if (value == NULL)
                return false;
            if (found)
                keep(&challenge, word, word_bytes, text);
            value += strcspn(value, ", \t"); /* Skip the padding of a token68. */
            continue;
        }
        if (found)
            break;
        found = strlen(scheme) == word_bytes && strncasecmp(scheme, word, word_bytes) == 0;
    }
    if (found)
        *ret_challenge = challenge;
    return found;
}
