/* Kubernetes' library for Semantic Versioning 2.0.0. */
#include <errno.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/integer.h"
#include "src/model/cel/library.h"

#define DIGITS       "0123456789"
#define ALPHANUMERIC DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-"

/* A prerelease is followed by '+' or NUL. */
static int compare_prereleases(const char *a, const char *b)
{
    for (;; a++, b++) {
        const size_t a_bytes = strspn(a, ALPHANUMERIC), b_bytes = strspn(b, ALPHANUMERIC);
        const bool a_is_number = strspn(a, DIGITS) == a_bytes;
        if (a_is_number != (strspn(b, DIGITS) == b_bytes))
            return a_is_number ? -1 : 1;
        if (a_is_number && a_bytes != b_bytes)
            return compare_u64(a_bytes, b_bytes);
        const int order = cel_compare_bytes((struct bytes){(const uint8_t *)a, a_bytes},
                                            (struct bytes){(const uint8_t *)b, b_bytes});
        a += a_bytes;
        b += b_bytes;
        if (order != 0 || *a != '.' || *b != '.')
            return order != 0 ? order : (*a == '.') - (*b == '.');
    }
}

int cel_compare_semvers(const struct cel_semver *a, const struct cel_semver *b)
{
    for (size_t i = 0; i < ARRAY_LENGTH(a->numbers); i++)
        if (a->numbers[i] != b->numbers[i])
            return compare_u64(a->numbers[i], b->numbers[i]);
    if (a->prerelease.size_bytes == 0 || b->prerelease.size_bytes == 0)
        return (a->prerelease.size_bytes == 0) - (b->prerelease.size_bytes == 0);
    return compare_prereleases((const char *)a->prerelease.data, (const char *)b->prerelease.data);
}

/* Reads identifiers that are separated by dots. Returns false if one is invalid. */
static bool take_identifiers(const char **at, bool may_have_zeros)
{
    do {
        const size_t size_bytes = strspn(++*at, ALPHANUMERIC);
        if (size_bytes == 0 ||
            (!may_have_zeros && size_bytes > 1 && **at == '0' && strspn(*at, DIGITS) == size_bytes))
            return false;
        *at += size_bytes;
    } while (**at == '.');
    return true;
}

/* A lenient version may have a "v", leading zeros, and fewer than three numbers. */
static struct cel_value parse_semver(struct cel_meter *meter, const char *at, bool is_lenient)
{
    static const char *const names[] = {"major", "minor", "patch"};
    struct cel_semver *semver = CEL_NEW(meter, struct cel_semver);
    if (!is_lenient && strchr(at, '.') == strrchr(at, '.'))
        return cel_error(*at == '\0' ? "Version string empty"
                                     : "No Major.Minor.Patch elements found");
    at += is_lenient && *at == 'v';
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const int size_bytes = (int)strcspn(at, i < 2 ? "." : "-+");
        if (size_bytes == 0 || strspn(at, DIGITS) != (size_t)size_bytes)
            return cel_printf(meter, CEL_ERROR, "Invalid character(s) found in %s number \"%.*s\"",
                              names[i], size_bytes, at);
        if (!is_lenient && size_bytes > 1 && *at == '0')
            return cel_printf(meter, CEL_ERROR,
                              "%c%s number must not contain leading zeroes \"%.*s\"",
                              names[i][0] ^ 0x20, names[i] + 1, size_bytes, at);
        errno = 0;
        semver->numbers[i] = strtoull(at, NULL, 10);
        if (errno != 0)
            return cel_printf(meter, CEL_ERROR, "%s number out of range", names[i]);
        at += size_bytes;
        if (*at != '.')
            break;
        at++;
    }
    const char *prerelease = at + 1;
    if (*at == '-' && !take_identifiers(&at, false))
        return cel_error("Invalid prerelease");
    if (at > prerelease)
        semver->prerelease = (struct bytes){(const uint8_t *)prerelease, (size_t)(at - prerelease)};
    if ((*at == '+' && !take_identifiers(&at, true)) || *at != '\0')
        return cel_error("Invalid character(s) found in prerelease or build meta data");
    return (struct cel_value){.kind = CEL_SEMVER, .semver = semver};
}

/* The variant is true if only the validity is wanted. */
static struct cel_value parse(const struct cel_call *call)
{
    (void)cel_spend(call->meter, 16 + 2 * call->arguments[0].text.size_bytes);
    const struct cel_value semver =
        parse_semver(call->meter, cel_c_string(call->meter, call->arguments[0].text),
                     call->count > 1 && call->arguments[1].boolean);
    return call->variant ? CEL_BOOL_OF(semver.kind == CEL_SEMVER) : semver;
}

static struct cel_value get_number(const struct cel_call *call)
{
    return CEL_INT_OF(call->arguments[0].semver->numbers[call->variant]);
}

static const struct cel_overload overloads[] = {
    {"semver", "string -> semver", parse, CEL_COST_SCAN, false},
    {"semver", "string bool -> semver", parse, CEL_COST_SCAN, false},
    {"isSemver", "string -> bool", parse, CEL_COST_SCAN, true},
    {"isSemver", "string bool -> bool", parse, CEL_COST_SCAN, true},
    {"major", ".semver -> int", get_number, .variant = 0},
    {"minor", ".semver -> int", get_number, .variant = 1},
    {"patch", ".semver -> int", get_number, .variant = 2},
    {"isLessThan", ".semver semver -> bool", cel_order, .variant = CEL_LESS},
    {"isGreaterThan", ".semver semver -> bool", cel_order, .variant = CEL_GREATER},
    {"compareTo", ".semver semver -> int", cel_order},
};
const struct cel_library cel_semvers = {overloads, ARRAY_LENGTH(overloads)};
