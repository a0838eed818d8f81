outrider_module(metrics outrider_pipeline outrider_version)
outrider_unity_group(outrider_metrics links "/metric_families_links\\.cc$")
