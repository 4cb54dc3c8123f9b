/* Splits the source into tokens. */
#include <errno.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/model/cel/syntax.h"

static const char digits[] = "0123456789";

static const char *skip_blanks(const char *at)
{
    for (bool in_comment = false; *at != '\0'; at++) {
        in_comment = in_comment ? *at != '\n' : at[0] == '/' && at[1] == '/';
        if (!in_comment && strchr(" \t\r\n\f", *at) == NULL)
            break;
    }
    return at;
}

/* Reports the source from the token's start through the character at `last`. */
static const char *reject(struct cel_compiler *compiler, const struct cel_token *token,
                          const char *last)
{
    const char *start = compiler->source + token->offset, *end = last + (*last != '\0');
    while (cel_is_continuation((uint8_t)*end))
        end++;
    cel_report(compiler, token->offset, "Syntax error: token recognition error at: '%.*s'",
               (int)(end - start), start);
    return end;
}

static const char *scan_number(struct cel_compiler *compiler, struct cel_token *token,
                               const char *start)
{
    const bool is_hex = string_has_prefix(start, "0x") && hex_digit_value(start[2]) >= 0;
    const char *whole_end = start + strspn(start, digits), *at = whole_end;
    char *end = NULL;
    if (at[0] == '.' && is_digit(at[1]))
        at += 1 + strspn(at + 1, digits);
    if ((at[0] | 0x20) == 'e' && is_digit(at[1 + (at[1] == '+' || at[1] == '-')]))
        at += 2 + strspn(at + 2, digits);
    if (at != whole_end) {
        token->value = CEL_DOUBLE_OF(strtod(start, NULL));
        if (__builtin_isinf(token->value.real))
            cel_report(compiler, token->offset, "invalid double literal");
        return at;
    }
    errno = 0;
    token->value = CEL_UINT_OF(strtoull(start, &end, is_hex ? 16 : 10));
    const bool is_unsigned = (*end | 0x20) == 'u';
    if (errno != 0)
        cel_report(compiler, token->offset, "invalid %s literal", is_unsigned ? "uint" : "int");
    token->value.kind = is_unsigned ? CEL_UINT : CEL_INT;
    return end + is_unsigned;
}

/* Decodes what follows a backslash. */
static const char *scan_escape(struct cel_compiler *compiler, const struct cel_token *token,
                               const char *at, struct buf *out)
{
    static const char letters[] = "abfnrtv\\?\"'`", meanings[] = "\a\b\f\n\r\t\v\\?\"'`";
    const char *simple = *at != '\0' ? strchr(letters, *at) : NULL;
    if (simple != NULL) {
        buf_append_byte(out, (uint8_t)meanings[simple - letters]);
        return at + 1;
    }
    const bool is_octal = *at >= '0' && *at <= '3', is_bytes = token->value.kind == CEL_BYTES;
    const int count = is_octal ? 3 : (*at | 0x20) == 'x' ? 2 : *at == 'u' ? 4 : *at == 'U' ? 8 : 0;
    const uint32_t base = is_octal ? 8 : 16;
    uint32_t character = 0;
    if (count == 0)
        return reject(compiler, token, at);
    at += !is_octal;
    for (int i = 0; i < count; i++, at++) {
        if ((uint32_t)hex_digit_value(*at) >= base)
            return reject(compiler, token, at);
        character = character * base + (uint32_t)hex_digit_value(*at);
    }
    if (character > 0x10ffff || character >> 11 == 0xd800 >> 11 || (is_bytes && count > 3))
        cel_report(compiler, token->offset, "invalid unicode code point");
    else if (is_bytes)
        buf_append_byte(out, (uint8_t)character);
    else
        utf8_append(out, character);
    return at;
}

static const char *scan_string(struct cel_compiler *compiler, struct cel_token *token,
                               const char *quote, bool is_raw)
{
    const size_t quotes_count = quote[1] == quote[0] && quote[2] == quote[0] ? 3 : 1;
    const char *at = quote + quotes_count;
    struct buf text = CEL_BUF;
    while (compiler->problems == NULL && compiler->meter.halt == NULL &&
           strncmp(at, quote, quotes_count) != 0) {
        if (*at == '\0' || (quotes_count == 1 && (*at == '\n' || *at == '\r')))
            at = reject(compiler, token, at);
        else if (*at == '\\' && !is_raw)
            at = scan_escape(compiler, token, at + 1, &text);
        else
            buf_append_byte(&text, (uint8_t)*at++);
    }
    token->value = cel_take_text(&compiler->meter, token->value.kind, &text);
    return at + (strncmp(at, quote, quotes_count) == 0 ? quotes_count : 0);
}

static const char *scan_word(struct cel_token *token, const char *start)
{
    const char *at = start;
    while (cel_is_letter(*at) || is_digit(*at) || *at == '_')
        at++;
    const struct bytes word = {(const uint8_t *)start, (size_t)(at - start)};
    if (bytes_equal_string(word, "true") || bytes_equal_string(word, "false"))
        token->value = CEL_BOOL_OF(*start == 't');
    else if (bytes_equal_string(word, "null"))
        token->value.kind = CEL_NULL;
    else
        token->kind = bytes_equal_string(word, "in") ? CEL_TOKEN_SYMBOL : CEL_TOKEN_NAME;
    return at;
}

static const char *scan_symbol(struct cel_compiler *compiler, struct cel_token *token,
                               const char *at)
{
    static const char *const pairs[] = {"==", "!=", "<=", ">=", "&&", "||"};
    token->kind = CEL_TOKEN_SYMBOL;
    for (size_t i = 0; i < ARRAY_LENGTH(pairs); i++)
        if (string_has_prefix(at, pairs[i]))
            return at + 2;
    if (strchr("()[]{}.,?:+-*/%!<>", *at) != NULL)
        return at + 1;
    return reject(compiler, token, at + (strchr("=&|", *at) != NULL));
}

struct cel_token cel_scan(struct cel_compiler *compiler, uint32_t offset)
{
    const char *start = skip_blanks(compiler->source + offset), *end = start;
    struct cel_token token = {.kind = CEL_TOKEN_LITERAL,
                              .offset = (uint32_t)(start - compiler->source)};
    const bool is_bytes = (*start | 0x20) == 'b', is_raw = (start[is_bytes] | 0x20) == 'r';
    const char *quote = start + is_bytes + is_raw;
    token.value.kind = is_bytes ? CEL_BYTES : CEL_STRING;
    if (*quote == '"' || *quote == '\'')
        end = scan_string(compiler, &token, quote, is_raw);
    else if (is_digit(*start) || (*start == '.' && is_digit(start[1])))
        end = scan_number(compiler, &token, start);
    else if (cel_is_letter(*start) || *start == '_')
        end = scan_word(&token, start);
    else if (*start != '\0')
        end = scan_symbol(compiler, &token, start);
    token.text = (struct bytes){(const uint8_t *)start, (size_t)(end - start)};
    if (end == start || compiler->problems != NULL ||
        !cel_spend(&compiler->meter, 8 + token.text.size_bytes))
        return (struct cel_token){.offset = token.offset, .text = bytes_of_string("<EOF>")};
    return token;
}
