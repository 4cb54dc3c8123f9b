#include "src/api/strategies/strategies.h"

#include "src/api/admission/default_forms.h"
#include "src/api/admission/plugins.h"
#include "src/api/admission/policy_evaluation.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/auth/authorize.h"
#include "src/api/custom/custom.h"
#include "src/api/floating/floating.h"
#include "src/api/hooks.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"
#include "src/api/strategies/certificate_requests.h"
#include "src/api/strategies/namespace_lifecycle.h"
#include "src/api/write/pod_writes.h"
#include "src/api/write/write.h"

static bool always(struct bytes body)
{
    return true;
}

static const struct strategy strategies[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_POD] = {.write_generated = pods_write, .choose = pod_choose},
    [MODEL_KIND_DAEMONSET] = {.finish = daemonset_count_templates},
    [MODEL_KIND_REPLICASET] = {.admit = escalation_allows_pinned_images},
    [MODEL_KIND_CONTROLLERREVISION] = {.admit = escalation_allows_pinned_images},
    [MODEL_KIND_JOB] = {.choose = job_choose},
    [MODEL_KIND_NAMESPACE] = {.choose = namespace_choose,
                              .grant = namespace_keep_trust,
                              .admit = namespace_admit},
    [MODEL_KIND_CONFIGMAP] = {.choose = root_ca_choose, .grant = compose_revision_mark},
    [MODEL_KIND_CLUSTERROLE] = {.gives_access = always, .admit = escalation_allows_role},
    [MODEL_KIND_ROLE] = {.gives_access = always, .admit = escalation_allows_role},
    [MODEL_KIND_ROLEBINDING] = {.gives_access = always,
                                .choose = subjects_choose,
                                .admit = escalation_allows_binding},
    [MODEL_KIND_CLUSTERROLEBINDING] = {.gives_access = always, .admit = escalation_allows_binding},
    [MODEL_KIND_ADDRESSPOOL] = {.admit = addresspool_admit},
    [MODEL_KIND_CUSTOMRESOURCEDEFINITION] = {.finish = definition_finish,
                                             .admit = definition_admit},
    [MODEL_KIND_CUSTOM] = {.choose = custom_choose},
    [MODEL_KIND_VALIDATINGADMISSIONPOLICY] = {.admit = policy_admit},
    [MODEL_KIND_VALIDATINGADMISSIONPOLICYBINDING] = {.admit = policy_binding_admit},
    [MODEL_KIND_CERTIFICATESIGNINGREQUEST] = {.choose = certificate_request_choose,
                                              .check_status = certificate_request_check_status},
    [MODEL_KIND_LIMITRANGE] = {.choose = limitrange_choose},
    [MODEL_KIND_SECRET] = {.gives_access = secret_is_token, .grant = secret_grant},
    [MODEL_KIND_SERVICE] = {.choose = service_choose, .record = exposure_record_service},
    [MODEL_KIND_INGRESS] = {.record = exposure_record_ingress},
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = {.choose = pvc_choose, .admit = pvc_admit},
    [MODEL_KIND_PERSISTENTVOLUME] = {.choose = volume_choose, .admit = volume_admit},
    [MODEL_KIND_ENDPOINTS] = {.choose = endpoints_choose},
    [MODEL_KIND_ENDPOINTSLICE] = {.choose = endpointslices_choose},
};

const struct strategy *strategy_of(const struct model_kind_info *kind)
{
    HOOKS_FOREACH (table, features_api, strategies)
        if ((*table)->strategies[kind->kind] != NULL)
            return (*table)->strategies[kind->kind];
    return &strategies[kind->kind];
}
