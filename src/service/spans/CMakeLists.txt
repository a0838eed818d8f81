outrider_module(spans outrider_base outrider_config outrider_loop outrider_net outrider_observe
                outrider_route outrider_version)
