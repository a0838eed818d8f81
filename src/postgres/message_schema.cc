#include "postgres/message_schema.h"

namespace outrider {

std::string message_functions_sql() {
  return R"sql(CREATE OR REPLACE FUNCTION outrider.emit_message(
  event_type     text,
  aggregate_id   text,
  payload        jsonb,
  headers        jsonb DEFAULT NULL,
  aggregate_type text  DEFAULT NULL,
  id             uuid  DEFAULT gen_random_uuid()
) RETURNS uuid
LANGUAGE plpgsql AS $function$
BEGIN
  IF event_type IS NULL OR id IS NULL OR jsonb_typeof(headers) <> 'object' OR headers ? 'id' THEN
    RAISE EXCEPTION 'an event needs a type, an id, and headers that are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  PERFORM pg_logical_emit_message(true, 'outrider', convert_to(json_build_object(
    'id', id, 'event_type', event_type, 'aggregate_type', aggregate_type,
    'aggregate_id', aggregate_id, 'payload', payload::text, 'headers', headers)::text, 'UTF8'));
  RETURN id;
END
$function$;

CREATE OR REPLACE FUNCTION outrider.annotate(headers jsonb) RETURNS void
LANGUAGE plpgsql AS $function$
BEGIN
  IF jsonb_typeof(headers) IS DISTINCT FROM 'object' OR headers ? 'id' THEN
    RAISE EXCEPTION 'annotations are an object without "id"'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  PERFORM pg_logical_emit_message(true, 'outrider',
                                  convert_to(json_build_object('annotate', headers)::text, 'UTF8'));
END
$function$)sql";
}

std::string message_functions_present_sql() {
  return "SELECT 1 FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = "
         "p.pronamespace WHERE n.nspname = 'outrider' AND p.proname IN ('emit_message', "
         "'annotate') HAVING pg_catalog.count(*) = 2";
}

std::string drop_message_functions_sql() {
  return "DROP FUNCTION IF EXISTS outrider.emit_message; DROP FUNCTION IF EXISTS outrider.annotate";
}

}  // namespace outrider
