-- Each pod executes this file when it starts. The lock makes the others wait.
SELECT pg_advisory_xact_lock(1);

CREATE TABLE IF NOT EXISTS switches (track text PRIMARY KEY, settings jsonb NOT NULL);

CREATE TABLE IF NOT EXISTS documents (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, strategy text NOT NULL);

DO $$
BEGIN
  IF to_regclass('chunks') IS NULL THEN
    CREATE TABLE chunks (
      document bigint NOT NULL,
      position integer NOT NULL,
      bucket smallint NOT NULL,
      text text NOT NULL,
      created timestamptz NOT NULL DEFAULT now(),
      PRIMARY KEY (document, position, bucket)
    ) PARTITION BY LIST (bucket);
    FOR bucket IN 0..99 LOOP
      EXECUTE format('CREATE TABLE chunks_%s PARTITION OF chunks FOR VALUES IN (%s)', bucket, bucket);
    END LOOP;
  END IF;
END $$;
