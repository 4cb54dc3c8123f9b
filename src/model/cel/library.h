/* The functions and operators that expressions can call. */
#ifndef SHOAL_MODEL_CEL_LIBRARY_H
#define SHOAL_MODEL_CEL_LIBRARY_H

#include "src/model/cel/value.h"

#define CEL_ARGUMENTS_MAX 4

struct cel_call {
    struct cel_meter *meter;
    /* The receiver, if any, comes first. None is an error, and each has the kind that the signature
     * names. The elements of a collection can be of any kind, including errors. */
    const struct cel_value *arguments;
    size_t count;
    int variant;
};

/* Kubernetes' formulas. To scan a value costs a tenth of its size. */
enum cel_cost {
    CEL_COST_ONE,
    CEL_COST_SCAN,         /* Scans the first argument. */
    CEL_COST_SCAN_TWICE,   /* Scans it twice. */
    CEL_COST_SCAN_SHORTER, /* Scans the shorter of two. */
    CEL_COST_SCAN_BOTH,    /* Scans both. */
    CEL_COST_SCAN_PRODUCT, /* Scans one for each scan of the other. */
    CEL_COST_SCAN_RESULT,  /* Scans the result twice. */
    CEL_COST_TRAVERSE,     /* Visits everything inside the first argument. */
    CEL_COST_ELEMENTS,     /* The size of the second argument. */
    CEL_COST_PAIRS,        /* The product of the sizes, `variant` times. */
    CEL_COST_REGEX,
    CEL_COST_OWN, /* Nothing, unless the function charges for itself. */
};

#define CEL_KIND(name) (1u << CEL_##name)
#define CEL_NUMBERS    (CEL_KIND(INT) | CEL_KIND(UINT) | CEL_KIND(DOUBLE))
#define CEL_TEXTS      (CEL_KIND(STRING) | CEL_KIND(BYTES))
#define CEL_TIMES      (CEL_KIND(DURATION) | CEL_KIND(TIMESTAMP))

struct cel_overload {
    const char *name;
    /* The parameters and the result, such as "list(A) int -> A". A leading "." makes the first
     * parameter the receiver. A and B stand for any type, and E for each kind in `each`. */
    const char *signature;
    struct cel_value (*function)(const struct cel_call *call);
    enum cel_cost cost;
    int variant; /* Tells apart the overloads that share a function. */
    uint32_t each;
};

/* The overloads of one source file. Rows leave out the members that are zero. */
struct cel_library {
    const struct cel_overload *overloads;
    size_t count;
};
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"
extern const struct cel_library cel_operators, cel_conversions, cel_times, cel_strings,
    cel_printing, cel_regexes, cel_lists, cel_urls, cel_quantities, cel_networks, cel_semvers,
    cel_formats, cel_authorizers;

/* ---- cost.c */
uint64_t cel_call_cost(enum cel_cost cost, const struct cel_call *call,
                       const struct cel_value *result);
uint64_t cel_scan_cost(size_t size);
uint64_t cel_regex_cost(size_t text_size, size_t pattern_size);
/* Returns the steps that it takes to read a value, not counting its elements. */
uint64_t cel_weight(const struct cel_value *value);

/* ---- authorizer.c */
struct cel_value cel_bind_authorizer(struct cel_meter *meter, const struct cel_variable *variable,
                                     const json_t *request);

/* ---- compare.c */
/* Returns true if the list's x-kubernetes-list-type is set or map. */
bool cel_list_is_unordered(const struct cel_value *list);

/* ---- operators.c */
/* Takes two numbers or durations of one kind. The variant is the operator's symbol. */
struct cel_value cel_arithmetic(const struct cel_call *call);
/* Returns true if the order is one of those in the variant, or the order if the variant is 0. */
enum { CEL_LESS = 1, CEL_EQUAL = 2, CEL_GREATER = 4 };
struct cel_value cel_order(const struct cel_call *call);

/* ---- conversions.c */
/* Appends a scalar as `string()` converts it. Returns false for any other value. */
bool cel_append_scalar(const struct cel_value *value, struct buf *out);
#define CEL_DOUBLE_STEPS    1024 /* The work of printing a double. */
#define CEL_IP_STEPS        96   /* Of printing an address. */
#define CEL_TIME_BYTE_STEPS 8    /* Of parsing one byte of a duration or a timestamp. */
struct cel_value cel_conversion_error(struct cel_meter *meter, enum cel_kind to);
/* Returns an error unless `data` is UTF-8. */
struct cel_value cel_string_of_bytes(struct bytes data);

/* ---- time.c. The parsers return false, and leave the value unchanged, if the text is invalid. */
bool cel_parse_duration(const char *text, bool has_days, struct cel_value *ret_value);
bool cel_parse_timestamp(const char *text, struct cel_value *ret_value);
bool cel_parse_date(const char *text, struct cel_value *ret_value);
void cel_append_timestamp(struct cel_time time, struct buf *out);
void cel_append_duration(int64_t duration_ns, struct buf *out);

/* ---- printing.c */
/* Appends `text` in double quotes, with escapes. */
void cel_append_quoted(struct bytes text, struct buf *out);
/* Returns the quoted text for a message. */
const char *cel_quote(struct cel_meter *meter, const char *text);
struct cel_clause {
    char verb;
    int precision;
};
/* Reads the clause of format() after a '%', which is for the argument at `index`. Returns an error,
 * or any other value. */
struct cel_value cel_read_clause(struct cel_meter *meter, const char **at, size_t index,
                                 size_t arguments_count, struct cel_clause *ret_clause);
/* Returns NULL if the clause accepts a value of this kind, and otherwise what it accepts. */
const char *cel_clause_demand(char verb, enum cel_kind kind);
#define CEL_CLAUSE_ERROR "error during formatting: %s, was given %s"

/* ---- regex.c */
/* Returns a bool, or an error if the pattern is invalid. */
struct cel_value cel_regex_matches(struct cel_meter *meter, struct bytes pattern, const char *text);
void cel_patterns_free(struct cel_patterns *patterns);

/* ---- urls.c, quantities.c, networks.c and semvers.c */
/* Returns a URL, or an error with the message of Go's url.ParseRequestURI. */
struct cel_value cel_parse_url(struct cel_meter *meter, struct bytes text);
int cel_compare_quantities(const struct cel_quantity *a, const struct cel_quantity *b);
void cel_append_ip(const struct cel_network *network, struct buf *out);
int cel_compare_semvers(const struct cel_semver *a, const struct cel_semver *b);

struct cel_semver {
    uint64_t numbers[3];
    struct bytes prerelease;
};

#endif
