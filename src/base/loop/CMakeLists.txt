outrider_module(loop outrider_base)
