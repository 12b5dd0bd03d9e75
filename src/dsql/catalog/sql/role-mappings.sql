/** The IAM identities that may log in as a role, from AWS IAM GRANT. */
CREATE TABLE pg_dsql.role_mappings (
  role oid,
  arn text,
  number bigint NOT NULL,
  grantor oid NOT NULL,
  PRIMARY KEY (role, arn)
);

CREATE VIEW sys.iam_pg_role_mappings AS
  SELECT number::oid AS iam_oid, arn, role AS pg_role_oid, pg_get_userbyid(role) AS pg_role_name,
      grantor AS grantor_pg_role_oid, pg_get_userbyid(grantor) AS grantor_pg_role_name
    FROM pg_dsql.role_mappings;

/** Applies the action `map-role`. Like a grant of the role, it needs the admin option. */
CREATE FUNCTION pg_dsql.map_role(action jsonb) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  target oid := quote_ident(action ->> 'role')::regrole;
  caller oid := quote_ident(action -> 'session' ->> 'role')::regrole;
BEGIN
  IF NOT pg_has_role(caller, target, 'MEMBER WITH ADMIN OPTION') THEN
    RAISE insufficient_privilege USING MESSAGE = format('permission denied to map role "%s"', action ->> 'role'),
      DETAIL = 'Only roles with the ADMIN option on a role may map IAM identities to it.';
  END IF;
  IF (action ->> 'isGrant')::boolean THEN
    INSERT INTO pg_dsql.role_mappings SELECT target, action ->> 'arn', coalesce(max(number), 0) + 1, caller FROM pg_dsql.role_mappings
      ON CONFLICT DO NOTHING;
  ELSE
    DELETE FROM pg_dsql.role_mappings WHERE role = target AND arn = action ->> 'arn';
  END IF;
  RETURN jsonb_build_object('hasEffect', FOUND);
END $$;

/** Refuses DROP ROLE while an identity is mapped to the role. */
CREATE FUNCTION pg_dsql.check_role_mappings() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  mapped text := (SELECT min(arn) FROM pg_dsql.role_mappings WHERE role NOT IN (SELECT oid FROM pg_authid));
BEGIN
  IF mapped IS NOT NULL THEN
    RAISE dependent_objects_still_exist USING MESSAGE = 'role cannot be dropped because some objects depend on it',
      DETAIL = format('privileges for trust relationship with arn %s', mapped), HINT = 'Use AWS IAM REVOKE first.';
  END IF;
END $$;
