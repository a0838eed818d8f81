outrider_sink(handler outrider_keyed)
