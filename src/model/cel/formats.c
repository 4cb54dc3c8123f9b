/* Kubernetes' format library, with the messages of apimachinery's validation package. */
#include "base/array.h"
#include "base/base64.h"
#include "src/model/cel/library.h"

#define LABEL      "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
#define SUBDOMAIN  LABEL "(\\." LABEL ")*"
#define LABEL_1035 "[a-z]([-a-z0-9]*[a-z0-9])?"
#define NAME       "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
#define BOUNDARIES "must start and end with an alphanumeric character"
#define REGEX_IS   ", regex used for validation is '"
#define NAME_RULE                                                                                  \
    "must consist of alphanumeric characters, '-', '_' or '.', and " BOUNDARIES                    \
    " (e.g. 'MyName',  or 'my.name',  or '123-abc'" REGEX_IS NAME "')"

struct syntax {
    const char *pattern;
    size_t size_bytes_max;
    const char *rule;
};

static const struct syntax label = {"^" LABEL "$", 63,
                                    "a lowercase RFC 1123 label must consist of lower case "
                                    "alphanumeric characters or '-', and " BOUNDARIES
                                    " (e.g. 'my-name',  or '123-abc'" REGEX_IS LABEL "')"};
static const struct syntax subdomain = {"^" SUBDOMAIN "$", 253,
                                        "a lowercase RFC 1123 subdomain must consist of lower case "
                                        "alphanumeric characters, '-' or '.', and " BOUNDARIES
                                        " (e.g. 'example.com'" REGEX_IS SUBDOMAIN "')"};
static const struct syntax label_1035 = {
    "^" LABEL_1035 "$", 63,
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an "
    "alphabetic character, and end with an alphanumeric character (e.g. 'my-name',  or "
    "'abc-123'" REGEX_IS LABEL_1035 "')"};
static const struct syntax name_part = {"^" NAME "$", 63, NAME_RULE};
static const struct syntax label_value = {
    "^(" NAME ")?$", 63,
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', "
    "and " BOUNDARIES " (e.g. 'MyValue',  or 'my_value',  or '12345'" REGEX_IS "(" NAME ")?')"};
static const struct syntax uuid = {"(?i)^[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$", SIZE_MAX,
                                   "does not match the UUID format"};

static void add(struct cel_builder *problems, const char *subject, const char *problem)
{
    cel_append(problems, cel_printf(problems->meter, CEL_STRING, "%s%s", subject, problem));
}

static bool matches(struct cel_meter *meter, const struct syntax *syntax, const char *text)
{
    const struct cel_value result =
        cel_regex_matches(meter, bytes_of_string(syntax->pattern), text);
    return result.kind == CEL_BOOL && result.boolean;
}

static void check_part(struct cel_builder *problems, const struct syntax *syntax,
                       const char *subject, const char *text)
{
    struct cel_meter *meter = problems->meter;
    if (strlen(text) > syntax->size_bytes_max)
        cel_append(problems, cel_printf(meter, CEL_STRING, "%smust be no more than %zu characters",
                                        subject, syntax->size_bytes_max));
    if (!matches(meter, syntax, text))
        add(problems, subject,
            syntax == &label && matches(meter, &subdomain, text) ? "must not contain dots"
                                                                 : syntax->rule);
}

static void check_qualified(struct cel_builder *problems, char *text)
{
    char *slash = strchr(text, '/');
    if (slash != strrchr(text, '/')) {
        add(problems, "a qualified name ",
            NAME_RULE " with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')");
        return;
    }
    if (slash != NULL) {
        *slash = '\0';
        if (slash == text)
            add(problems, "prefix part ", "must be non-empty");
        else
            check_part(problems, &subdomain, "prefix part ", text);
        text = slash + 1;
    }
    if (*text == '\0')
        add(problems, "name part ", "must be non-empty");
    check_part(problems, &name_part, "name part ", text);
}

enum format {
    DNS_1123_LABEL,
    DNS_1123_SUBDOMAIN,
    DNS_1035_LABEL,
    DNS_1123_LABEL_PREFIX,
    DNS_1123_SUBDOMAIN_PREFIX,
    DNS_1035_LABEL_PREFIX,
    LABEL_VALUE,
    UUID,
    QUALIFIED_NAME,
    URI,
    BYTE,
    DATE,
    DATETIME
};

static const struct {
    const struct syntax *syntax;
    size_t pattern_size; /* What Kubernetes assumes for the cost. */
} formats[] = {
    [DNS_1123_LABEL] = {&label, 30},
    [DNS_1123_SUBDOMAIN] = {&subdomain, 60},
    [DNS_1035_LABEL] = {&label_1035, 30},
    [DNS_1123_LABEL_PREFIX] = {&label, 30},
    [DNS_1123_SUBDOMAIN_PREFIX] = {&subdomain, 60},
    [DNS_1035_LABEL_PREFIX] = {&label_1035, 30},
    [LABEL_VALUE] = {&label_value, 40},
    [UUID] = {&uuid, 70},
    [QUALIFIED_NAME] = {NULL, 60},
    [URI] = {NULL, 1103},
    [BYTE] = {NULL, 84},
    [DATE] = {NULL, 71},
    [DATETIME] = {NULL, 71},
};

/* Returns the list of problems, or none. */
static struct cel_value validate(const struct cel_call *call)
{
    struct cel_meter *meter = call->meter;
    const enum format format = (enum format)call->arguments[0].integer;
    struct cel_builder problems = {.meter = meter};
    struct cel_value parsed;
    char *text = cel_c_string(meter, call->arguments[1].text);
    const size_t size_bytes = strlen(text);
    cel_charge(meter, cel_regex_cost(cel_size(&call->arguments[1]), formats[format].pattern_size));
    /* A generated suffix will follow a prefix. Kubernetes replaces two characters to allow that. */
    if (format >= DNS_1123_LABEL_PREFIX && format <= DNS_1035_LABEL_PREFIX && size_bytes > 1 &&
        text[size_bytes - 1] == '-')
        memcpy(&text[size_bytes - 2], "a", 2);
    if (formats[format].syntax != NULL)
        check_part(&problems, formats[format].syntax, "", text);
    else if (format == QUALIFIED_NAME)
        check_qualified(&problems, text);
    else if (format == URI &&
             (parsed = cel_parse_url(meter, bytes_of_string(text))).kind == CEL_ERROR)
        cel_append(&problems, CEL_STRING_OF(parsed.text));
    else if (format == BYTE && !base64_is_valid(text))
        add(&problems, "invalid ", "base64");
    else if (format == DATE && !cel_parse_date(text, &parsed))
        add(&problems, "invalid ", "date");
    else if (format == DATETIME && !cel_parse_timestamp(text, &parsed))
        add(&problems, "invalid ", "datetime");
    return problems.count > 0 ? cel_some(meter, cel_build(&problems, CEL_LIST)) : CEL_NONE;
}

static struct cel_value constant(const struct cel_call *call)
{
    return (struct cel_value){.kind = CEL_FORMAT, .integer = call->variant};
}

static struct cel_value named(const struct cel_call *call)
{
    (void)cel_spend(call->meter, 3 * cel_formats.count);
    for (size_t i = 0; i < cel_formats.count; i++) {
        const struct cel_overload *overload = &cel_formats.overloads[i];
        if (overload->function == constant &&
            bytes_equal_string(call->arguments[0].text, overload->name + strlen("format.")))
            return cel_some(call->meter,
                            (struct cel_value){.kind = CEL_FORMAT, .integer = overload->variant});
    }
    return CEL_NONE;
}

static const struct cel_overload overloads[] = {
    {"format.dns1123Label", "-> format", constant, .variant = DNS_1123_LABEL},
    {"format.dns1123Subdomain", "-> format", constant, .variant = DNS_1123_SUBDOMAIN},
    {"format.dns1035Label", "-> format", constant, .variant = DNS_1035_LABEL},
    {"format.dns1123LabelPrefix", "-> format", constant, .variant = DNS_1123_LABEL_PREFIX},
    {"format.dns1123SubdomainPrefix", "-> format", constant, .variant = DNS_1123_SUBDOMAIN_PREFIX},
    {"format.dns1035LabelPrefix", "-> format", constant, .variant = DNS_1035_LABEL_PREFIX},
    {"format.labelValue", "-> format", constant, .variant = LABEL_VALUE},
    {"format.uuid", "-> format", constant, .variant = UUID},
    {"format.qualifiedName", "-> format", constant, .variant = QUALIFIED_NAME},
    {"format.uri", "-> format", constant, .variant = URI},
    {"format.byte", "-> format", constant, .variant = BYTE},
    {"format.date", "-> format", constant, .variant = DATE},
    {"format.datetime", "-> format", constant, .variant = DATETIME},
    {"format.named", "string -> optional(format)", named},
    {"validate", ".format string -> optional(list(string))", validate, CEL_COST_OWN},
};
const struct cel_library cel_formats = {overloads, ARRAY_LENGTH(overloads)};
