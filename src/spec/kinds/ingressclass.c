/* networking.k8s.io/v1 IngressClass: names the controller that serves Ingresses of this class. */
#include "common.h"
#include "spec/ingress.h"

static const struct spec_schema_field class_spec[] = {
    {.name = "controller",
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_ANNOTATION,
     .fallback = SPEC_INGRESS_CONTROLLER},
    {.name = "parameters",
     .support = SPEC_IGNORED,
     .reason = "configure each Ingress with annotations"},
};
static const struct spec_schema_object schema_spec = {"IngressClassSpec", class_spec,
                                                      SPEC_COUNT(class_spec), NULL};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .fallback = "{}"},
};
static const struct spec_schema_object schema = {"IngressClass", fields, SPEC_COUNT(fields), NULL};

static const struct spec_column columns[] = {
    {"Controller", "string", false, NULL, "spec.controller"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_ingressclass = {
    .kind = SPEC_KIND_INGRESSCLASS,
    .group = "networking.k8s.io",
    .version = "v1",
    .api_version = "networking.k8s.io/v1",
    .name = "IngressClass",
    .plural = "ingressclasses",
    .singular = "ingressclass",
    .writable = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
