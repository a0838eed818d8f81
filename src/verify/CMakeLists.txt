outrider_room(verify outrider_app)
