/* The `format` of a string in a schema. As in Kubernetes, an unknown format accepts everything. */
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/cidr.h"
#include "base/text.h"
#include "src/model/custom/pattern.h"
#include "src/model/custom/structural.h"
#include "src/model/validation/formats.h"

#define HEX   "[0-9a-fA-F]"
#define DATE  "\\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\\d|3[01])"
#define TIME  "([01]\\d|2[0-3]):[0-5]\\d:[0-5]\\d(\\.\\d+)?([Zz]|[+-]\\d\\d:\\d\\d)"
#define LABEL "[\\pL\\d]([-\\pL\\d]{0,61}[\\pL\\d])?"
#define UUID(version, variant)                                                                     \
    "^" HEX "{8}-?" HEX "{4}-?" version HEX "{3}-?" variant HEX "{3}-?" HEX "{12}$"

static bool is_ip(const char *text)
{
    struct address address;
    struct error error = ERROR_INIT;
    return address_parse(text, 0, &address, &error) == 0;
}

static bool is_cidr(const char *text)
{
    struct cidr cidr;
    struct error error = ERROR_INIT;
    return cidr_parse(text, &cidr, &error) == 0;
}

/* Checks the day of a date that has the right syntax. */
static bool has_valid_day(const char *text)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    const long year = strtol(text, NULL, 10), month = strtol(text + 5, NULL, 10);
    const bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return strtol(text + 8, NULL, 10) <= days[month - 1] + (month == 2 && is_leap);
}

static bool is_short_name(const char *text)
{
    return model_format_fits(MODEL_FORMAT_LABEL_NAME, text);
}

static bool is_long_name(const char *text)
{
    return model_format_fits(MODEL_FORMAT_SUBDOMAIN, text);
}

/* A value must match the pattern, and then pass the function. Either may be NULL. */
static const struct {
    const char *name, *pattern;
    bool (*fits)(const char *text);
} formats[] = {
    {"bsonobjectid", "^" HEX "{24}$", NULL},
    {"byte", NULL, base64_is_valid},
    {"cidr", "/", is_cidr},
    {"date", "^" DATE "$", has_valid_day},
    {"date-time", "^" DATE "[Tt]" TIME "$", has_valid_day},
    {"datetime", "^" DATE "[Tt]" TIME "$", has_valid_day},
    {"duration", "^[-+]?0$|\\d\\s*(?i:ns|us|µs|ms|nano|micro|milli|[smhdw])", NULL},
    {"email", "^[^@]+@[^@\\s]+$", NULL},
    {"hexcolor", "^#?(" HEX "{3}|" HEX "{6})$", NULL},
    {"hostname", "^" LABEL "(\\." LABEL ")*$", NULL},
    {"ipv4", "^[\\d.]+$", is_ip},
    {"ipv6", "^" HEX "*:" HEX "*:", is_ip},
    {"k8s-long-name", NULL, is_long_name},
    {"k8s-short-name", NULL, is_short_name},
    {"mac", "^(" HEX "{2}([-:]" HEX "{2}){5,19}|" HEX "{4}(\\." HEX "{4}){2,9})$", NULL},
    {"uri", "^(/|[a-zA-Z][-+.a-zA-Z0-9]*:)[^[:cntrl:]]*$", NULL},
    {"uuid", UUID(HEX, HEX), NULL},
    {"uuid3", UUID("3", HEX), NULL},
    {"uuid4", UUID("4", "[89abAB]"), NULL},
    {"uuid5", UUID("5", "[89abAB]"), NULL},
};

static bool matches(const char *source, const char *text, int64_t *steps_left)
{
    struct pattern pattern;
    bool found = pattern_compile(source, steps_left, &pattern) == NULL &&
                 pattern_matches(&pattern, text, steps_left);
    pattern_fini(&pattern);
    return found;
}

bool structural_format_fits(const char *format, const char *text, int64_t *steps_left)
{
    for (size_t i = 0; i < ARRAY_LENGTH(formats) && format[0] != '\0'; i++)
        if (string_equal(formats[i].name, format))
            return (formats[i].pattern == NULL || matches(formats[i].pattern, text, steps_left)) &&
                   (formats[i].fits == NULL || formats[i].fits(text));
    return true;
}
