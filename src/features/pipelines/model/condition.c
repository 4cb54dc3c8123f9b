#include "src/features/pipelines/model/condition.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/text.h"
#include "src/model/schema/tables.h"

/* ---- Numbers, without floating point so that all nodes agree */

/* A number with the value 0.DIGITS * 10^exponent. */
struct decimal {
    bool negative;
    const char *digits; /* Starts at the first nonzero digit; may contain '.'. */
    size_t digits_count;
    long exponent;
};

/* Maximum decimal exponent; far above any real measurement. */
#define EXPONENT_MAX 100000

/* Parses an optional exponent such as "e-05". Returns false if it is invalid. */
static bool parse_exponent(const char *text, long *ret_exponent)
{
    char *end = NULL;
    *ret_exponent = 0;
    if (*text == '\0')
        return true;
    if ((*text != 'e' && *text != 'E') ||
        !(is_digit(text[1]) || ((text[1] == '-' || text[1] == '+') && is_digit(text[2]))))
        return false;
    *ret_exponent = strtol(text + 1, &end, 10);
    return *end == '\0' && labs(*ret_exponent) <= EXPONENT_MAX;
}

static bool parse_decimal(const char *text, struct decimal *ret_decimal)
{
    struct decimal decimal = {.negative = *text == '-'};
    bool point = false, any = false;
    long exponent = 0;
    text += *text == '-' || *text == '+';
    for (; is_digit(*text) || (*text == '.' && !point); text++) {
        bool begun = decimal.digits != NULL;
        any = any || *text != '.';
        if (*text == '.') {
            point = true;
        } else if (begun || *text != '0') {
            decimal.digits = begun ? decimal.digits : text;
            decimal.exponent += !point;
            if (*text != '0')
                decimal.digits_count = (size_t)(text + 1 - decimal.digits);
        } else {
            decimal.exponent -= point;
        }
    }
    if (!any || !parse_exponent(text, &exponent))
        return false;
    decimal.exponent += exponent;
    *ret_decimal = decimal;
    return true;
}

/* Compares the absolute values of two nonzero numbers. */
static int compare_magnitudes(const struct decimal *a, const struct decimal *b)
{
    size_t i = 0, j = 0;
    if (a->exponent != b->exponent)
        return a->exponent < b->exponent ? -1 : 1;
    while (i < a->digits_count && j < b->digits_count) {
        i += a->digits[i] == '.';
        j += b->digits[j] == '.';
        if (a->digits[i] != b->digits[j])
            return a->digits[i] < b->digits[j] ? -1 : 1;
        i++;
        j++;
    }
    return (i < a->digits_count) - (j < b->digits_count);
}

static int sign_of(const struct decimal *decimal)
{
    return decimal->digits_count == 0 ? 0 : decimal->negative ? -1 : 1;
}

static int compare(const struct decimal *a, const struct decimal *b)
{
    int sign = sign_of(a);
    return sign != sign_of(b) ? sign - sign_of(b) : sign * compare_magnitudes(a, b);
}

/* Longer operators come first, so that ">=" matches before ">". */
static const char *const signs[] = {"==", "!=", ">=", "<=", ">", "<"};

static const char *sign_at(const char *text)
{
    for (size_t i = 0; i < ARRAY_LENGTH(signs); i++)
        if (string_has_prefix(text, signs[i]))
            return signs[i];
    return NULL;
}

/* Appends the value without surrounding spaces and quotes. */
static void take_value(const char *text, size_t size, struct buf *value)
{
    while (size > 0 && text[0] == ' ') {
        text++;
        size--;
    }
    while (size > 0 && text[size - 1] == ' ')
        size--;
    bool quoted = size >= 2 && (text[0] == '"' || text[0] == '\'') && text[size - 1] == text[0];
    buf_append(value, text + quoted, quoted ? size - 2 : size);
}

int condition_parse(const char *text, struct condition *ret_condition, struct error *error)
{
    const char *at = text;
    char quote = '\0';
    *ret_condition = (struct condition){.left = BUF_INIT, .right = BUF_INIT};
    for (; *at != '\0' && (quote != '\0' || sign_at(at) == NULL); at++)
        if (*at == quote)
            quote = '\0';
        else if (quote == '\0' && (*at == '"' || *at == '\''))
            quote = *at;
    const char *sign = *at != '\0' ? sign_at(at) : NULL;
    if (sign == NULL)
        return error_set(error, ERROR_INVALID,
                         "must compare two values with ==, !=, >=, <=, > or <, such as "
                         "$(steps.test.outputs.accuracy) >= 0.9");
    ret_condition->sign = sign;
    take_value(text, (size_t)(at - text), &ret_condition->left);
    take_value(at + strlen(sign), strlen(at + strlen(sign)), &ret_condition->right);
    return 0;
}

void condition_fini(struct condition *condition)
{
    buf_fini(&condition->left);
    buf_fini(&condition->right);
}

int condition_evaluate(const char *sign, const char *left, const char *right, bool *ret_holds,
                       struct error *error)
{
    struct decimal a, b;
    bool equality = sign[0] == '=' || sign[0] == '!';
    bool left_is_number = parse_decimal(left, &a), numbers = parse_decimal(right, &b);
    numbers = numbers && left_is_number;
    if (!numbers && !equality)
        return error_set(error, ERROR_INVALID,
                         "'%.100s' is not a number, which operator %s requires",
                         left_is_number ? right : left, sign);
    int order = numbers ? compare(&a, &b) : strcmp(left, right);
    bool equal = order == 0;
    if (equality)
        *ret_holds = equal == (sign[0] == '=');
    else
        *ret_holds = (equal && sign[1] == '=') || (!equal && (order > 0) == (sign[0] == '>'));
    return 0;
}
