outrider_module(stdout outrider_base)
