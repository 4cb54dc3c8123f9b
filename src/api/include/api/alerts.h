/* Executes the effects of the alerts controller. Both report their results from a later
 * `api_tick`. */
#ifndef SHOAL_API_ALERTS_H
#define SHOAL_API_ALERTS_H

#include "api/api.h"

void api_scan_problems(struct api *api);                           /* EFFECT_PROBLEM_SCAN */
void api_post_alert(struct api *api, const struct effect *effect); /* EFFECT_ALERT_POST */

#endif
