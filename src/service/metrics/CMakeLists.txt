outrider_module(metrics outrider_pipeline outrider_version)
outrider_compile_unit(outrider_metrics main ${OUTRIDER_COLD})
outrider_embed(outrider_metrics kMetricsPage metrics.md.in)
