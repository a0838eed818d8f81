"""Receipts that cannot be read or written are reported, and cost no event."""

REFUSE_RECEIPTS = """
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE invalid_text_representation USING MESSAGE = 'a private key'; END $$;
CREATE TRIGGER refuse BEFORE INSERT ON outrider.receipts FOR EACH ROW EXECUTE FUNCTION refuse()"""


def test_receipts_of_a_later_format_make_the_relay_wait(sending):
    r = sending()
    r.stop()
    r.sql("UPDATE outrider.receipt_pipelines SET format = 2")
    r.write("later")
    r.start(wait_ready=False).relay.wait_for_log("the receipts have format 2")
    assert r.read() == ["before"]
    r.sql("UPDATE outrider.receipt_pipelines SET format = 1")
    assert r.read_all() == ["before", "later"]


def test_a_receipt_whose_key_is_refused_does_not_hold_the_slot(sending):
    r = sending()
    r.sql(REFUSE_RECEIPTS)
    r.write("refused")
    r.relay.wait_for_log("the server refuses the key")
    r.wait_confirmed()
    r.sql("DROP FUNCTION refuse CASCADE")
    assert r.read_all() == ["before", "refused"]
    assert "a private key" not in r.relay.log_text()
