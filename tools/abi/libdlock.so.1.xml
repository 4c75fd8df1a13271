<abi-corpus version='2.1' soname='libdlock.so.1'>
  <elf-function-symbols>
    <elf-symbol name='dlock_abandon' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_acquire' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_acquire_all' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_acquire_start' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_adopt' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_break' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_break_force' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_cancel' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_cause' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_close' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_code_text' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_extend' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_extend_start' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_fd' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_fence' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_forget' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_inspect' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_inspect_seat' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_inspect_start' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_is_acquired' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_is_degraded' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_is_pending' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_key' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_list' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_move' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_once_begin' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_once_finish' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_open' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_owner' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_process' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_progress_get' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_release' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_release_after' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_release_all' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_release_start' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_remaining_ms' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_seat' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_server_command' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_sizeof' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_stats_get' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_stop' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_token_cancel' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_token_is_cancelled' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_version' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_watch' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_watch_start' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlock_why' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_abandon' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_async_acquire' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_async_release' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_async_then' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_async_wait' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_draw' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_is_delayed' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_is_inherited' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_loss_report' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_open' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_ref_acquire' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_ref_get' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='dlocki_scope_end' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
  </elf-function-symbols>
  <elf-variable-symbols>
    <elf-symbol name='abi_cause' size='4' type='object-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='abi_code' size='4' type='object-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='abi_event' size='4' type='object-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='abi_macro' size='4' type='object-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
    <elf-symbol name='abi_mode' size='4' type='object-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
  </elf-variable-symbols>
  <abi-instr address-size='64' path='src/dlock.h' language='LANG_C11'>
    <type-decl name='bool' size-in-bits='8' id='c894953d'/>
    <type-decl name='char' size-in-bits='8' id='a84c031d'/>
    <array-type-def dimensions='1' type-id='a84c031d' size-in-bits='2048' id='d1617432'>
      <subrange length='256' type-id='f0981eeb' id='36e5b9fa'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='a84c031d' size-in-bits='2056' id='cd5f2f4f'>
      <subrange length='257' type-id='f0981eeb' id='72e246d7'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='a84c031d' size-in-bits='296' id='12e4ade3'>
      <subrange length='37' type-id='f0981eeb' id='aa6426fb'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='a84c031d' size-in-bits='520' id='5ddd38d2'>
      <subrange length='65' type-id='f0981eeb' id='b50e2e4a'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='a84c031d' size-in-bits='648' id='a6622bc0'>
      <subrange length='81' type-id='f0981eeb' id='70147348'/>
    </array-type-def>
    <type-decl name='int' size-in-bits='32' id='95e97e5e'/>
    <type-decl name='long int' size-in-bits='64' id='95e97e5f'/>
    <class-decl name='dlock_client' size-in-bits='1728' is-struct='yes' visibility='default' id='72672aca'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='mode' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='seat' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='remaining_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='waited_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='dead' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='200'>
        <var-decl name='owner' type-id='12e4ade3' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='496'>
        <var-decl name='label' type-id='5ddd38d2' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1016'>
        <var-decl name='name' type-id='a6622bc0' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1664'>
        <var-decl name='finished' type-id='c894953d' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_config' size-in-bits='1536' is-struct='yes' visibility='default' id='615d40e3'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='connect_timeout_ms' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='command_timeout_ms' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='username' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='password' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='client_name' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='alloc' type-id='ee703720' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='free' type-id='debb4ee8' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='on_event' type-id='52e30a03' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='user' type-id='eaa32e2f' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='login' type-id='d8cd7858' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='tls_ca_file' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='tls_ca_dir' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='704'>
        <var-decl name='tls_cert_file' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='768'>
        <var-decl name='tls_key_file' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='832'>
        <var-decl name='tls_server_name' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='896'>
        <var-decl name='tls_insecure' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='960'>
        <var-decl name='sentinel_username' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1024'>
        <var-decl name='sentinel_password' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1088'>
        <var-decl name='replicas' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1120'>
        <var-decl name='replicas_timeout_ms' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1152'>
        <var-decl name='host' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1216'>
        <var-decl name='port' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1280'>
        <var-decl name='abstain_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1344'>
        <var-decl name='reserve_locks' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1408'>
        <var-decl name='fence_keep_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1472'>
        <var-decl name='prefix' type-id='80f4b756' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_error' size-in-bits='2144' is-struct='yes' visibility='default' id='6abd5005'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='code' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='node' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='os_errno' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='text' type-id='d1617432' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_event' size-in-bits='512' is-struct='yes' visibility='default' id='7a5db2fb'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='kind' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='code' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='node' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='inbox' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='key' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='key_length' type-id='b59d7dce' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='fence' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='elapsed_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='text' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='missed' type-id='9c313c2d' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_info' size-in-bits='1472' is-struct='yes' visibility='default' id='6ee5b679'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='held' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='8'>
        <var-decl name='foreign' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='remaining_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='fence' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='waiters' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='owner' type-id='5ddd38d2' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='776'>
        <var-decl name='label' type-id='5ddd38d2' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1344'>
        <var-decl name='holders' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1408'>
        <var-decl name='seat' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1440'>
        <var-decl name='finished' type-id='c894953d' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_listing' size-in-bits='1920' is-struct='yes' visibility='default' id='355e0713'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='key' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='key_length' type-id='b59d7dce' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='info' type-id='9a3fedcc' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1600'>
        <var-decl name='held_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1664'>
        <var-decl name='holders' type-id='971723ff' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1728'>
        <var-decl name='holder_count' type-id='b59d7dce' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1792'>
        <var-decl name='waiters' type-id='971723ff' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1856'>
        <var-decl name='waiter_count' type-id='b59d7dce' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_lock' size-in-bits='7872' is-struct='yes' visibility='default' id='c7732a2e'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='_claim' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='_seal' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='_epoch' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='_generation' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='_gate' type-id='232a1dd7' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='_record' type-id='40ce088d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='_lost_seal' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='_has_on_lost' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='_factory' type-id='002a65f8' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='704'>
        <var-decl name='_lent' type-id='e7f43f72' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1024'>
        <var-decl name='_grant' type-id='e7f43f73' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1472'>
        <var-decl name='_last_phase' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1504'>
        <var-decl name='_result' type-id='1837bdb6' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='3648'>
        <var-decl name='_loss' type-id='1837bdb6' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='5792'>
        <var-decl name='_key' type-id='cd5f2f4f' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_options' size-in-bits='896' is-struct='yes' visibility='default' id='e9810df9'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='expiry_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='retry_count' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='retry_delay_ms' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='retry_jitter_ms' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='wait_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='key_length' type-id='b59d7dce' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='no_queue' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='328'>
        <var-decl name='no_fence' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='336'>
        <var-decl name='auto_renew' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='max_hold_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='fail_open' type-id='c894953d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='on_lost' type-id='ebee97ed' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='user' type-id='eaa32e2f' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='label' type-id='80f4b756' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='704'>
        <var-decl name='holders' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='768'>
        <var-decl name='margin_ms' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='832'>
        <var-decl name='cancel_token' type-id='75acb6ec' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_progress' size-in-bits='2240' is-struct='yes' visibility='default' id='f584f78a'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='place' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='cause' type-id='95e97e5e' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='why' type-id='1837bdb6' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_stats' size-in-bits='896' is-struct='yes' visibility='default' id='d592bed0'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='acquired' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='handed_over' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='not_acquired' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='released' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='lost' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='renewed' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='undone' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='commands' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='connects' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='disconnects' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='held' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='704'>
        <var-decl name='pending' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='768'>
        <var-decl name='debts' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='832'>
        <var-decl name='missed' type-id='9c313c2d' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlock_token' size-in-bits='64' is-struct='yes' visibility='default' id='1f63b076'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='_state' type-id='e475ab95' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dlocki_ref' size-in-bits='192' is-struct='yes' visibility='default' id='504c5165'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='gate' type-id='232a1dd7' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='epoch' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='seal' type-id='9da381c4' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='__anonymous_struct__' size-in-bits='320' is-struct='yes' is-anonymous='yes' visibility='default' id='e7f43f72'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='done' type-id='9da381c4' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='factory' type-id='002a65f8' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='on_lost' type-id='9da381c4' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='__anonymous_struct__1' size-in-bits='448' is-struct='yes' is-anonymous='yes' visibility='default' id='e7f43f73'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='fence' type-id='9c313c2d' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='seat' type-id='3ff5601b' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='owner' type-id='12e4ade3' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='392'>
        <var-decl name='cause' type-id='002ac4a6' visibility='default'/>
      </data-member>
    </class-decl>
    <typedef-decl name='__int32_t' type-id='95e97e5e' id='33f57a65'/>
    <typedef-decl name='__int64_t' type-id='95e97e5f' id='0c9942d2'/>
    <typedef-decl name='__uint32_t' type-id='f0981eec' id='62f1140c'/>
    <typedef-decl name='__uint64_t' type-id='f0981eeb' id='8910171f'/>
    <typedef-decl name='dlock_client' type-id='72672aca' id='16c582bf'/>
    <typedef-decl name='dlock_config' type-id='615d40e3' id='899c48de'/>
    <typedef-decl name='dlock_done' type-id='aa6cef89' id='6d0c1760'/>
    <typedef-decl name='dlock_each' type-id='f37b8e1d' id='5c86c3f9'/>
    <typedef-decl name='dlock_error' type-id='6abd5005' id='1837bdb6'/>
    <typedef-decl name='dlock_event' type-id='7a5db2fb' id='58c8b318'/>
    <typedef-decl name='dlock_factory' type-id='b8ededb9' id='c7c5f2be'/>
    <typedef-decl name='dlock_info' type-id='6ee5b679' id='9a3fedcc'/>
    <typedef-decl name='dlock_listing' type-id='355e0713' id='5e110bd0'/>
    <typedef-decl name='dlock_lock' type-id='c7732a2e' id='dff72437'/>
    <typedef-decl name='dlock_options' type-id='e9810df9' id='e22b438e'/>
    <typedef-decl name='dlock_progress' type-id='f584f78a' id='17ba4a13'/>
    <typedef-decl name='dlock_stats' type-id='d592bed0' id='03b1df43'/>
    <typedef-decl name='dlock_token' type-id='1f63b076' id='a1197f45'/>
    <typedef-decl name='dlocki_ref' type-id='504c5165' id='002a65f8'/>
    <typedef-decl name='int32_t' type-id='33f57a65' id='3ff5601b'/>
    <typedef-decl name='int64_t' type-id='0c9942d2' id='9da381c4'/>
    <typedef-decl name='size_t' type-id='f0981eeb' id='b59d7dce'/>
    <typedef-decl name='uint32_t' type-id='62f1140c' id='8f92235e'/>
    <typedef-decl name='uint64_t' type-id='8910171f' id='9c313c2d'/>
    <typedef-decl name='uintptr_t' type-id='f0981eeb' id='e475ab95'/>
    <type-decl name='unsigned char' size-in-bits='8' id='002ac4a6'/>
    <type-decl name='unsigned int' size-in-bits='32' id='f0981eec'/>
    <type-decl name='unsigned long int' size-in-bits='64' id='f0981eeb'/>
    <pointer-type-def type-id='a84c031d' id='26a90f95'/>
    <qualified-type-def type-id='a84c031d' const='yes' id='9b45d938'/>
    <pointer-type-def type-id='9b45d938' id='80f4b756'/>
    <qualified-type-def type-id='80f4b756' const='yes' id='b99c00c9'/>
    <pointer-type-def type-id='b99c00c9' id='13956559'/>
    <qualified-type-def type-id='16c582bf' const='yes' id='5af6874f'/>
    <pointer-type-def type-id='5af6874f' id='971723ff'/>
    <qualified-type-def type-id='899c48de' const='yes' id='b2434b4e'/>
    <pointer-type-def type-id='b2434b4e' id='03efae6c'/>
    <qualified-type-def type-id='1837bdb6' const='yes' id='fc7bafa6'/>
    <pointer-type-def type-id='fc7bafa6' id='02b55964'/>
    <qualified-type-def type-id='58c8b318' const='yes' id='8828b2e8'/>
    <pointer-type-def type-id='8828b2e8' id='1a116766'/>
    <qualified-type-def type-id='c7c5f2be' const='yes' id='2a6a832e'/>
    <pointer-type-def type-id='2a6a832e' id='c9ac3f4c'/>
    <qualified-type-def type-id='5e110bd0' const='yes' id='333918a0'/>
    <pointer-type-def type-id='333918a0' id='2ce1a13e'/>
    <qualified-type-def type-id='dff72437' const='yes' id='a4f31367'/>
    <pointer-type-def type-id='a4f31367' id='f7a76237'/>
    <qualified-type-def type-id='e22b438e' const='yes' id='f02af07e'/>
    <pointer-type-def type-id='f02af07e' id='6798543c'/>
    <qualified-type-def type-id='a1197f45' const='yes' id='b52208b5'/>
    <pointer-type-def type-id='b52208b5' id='c393924d'/>
    <qualified-type-def type-id='002a65f8' const='yes' id='b0f78f08'/>
    <pointer-type-def type-id='b0f78f08' id='b7b65286'/>
    <pointer-type-def type-id='6d0c1760' id='1507de3d'/>
    <pointer-type-def type-id='5c86c3f9' id='459f4f2a'/>
    <pointer-type-def type-id='1837bdb6' id='394ade95'/>
    <pointer-type-def type-id='c7c5f2be' id='ed4b6271'/>
    <pointer-type-def type-id='9a3fedcc' id='056ea771'/>
    <pointer-type-def type-id='dff72437' id='50c838d4'/>
    <pointer-type-def type-id='17ba4a13' id='686c6828'/>
    <pointer-type-def type-id='03b1df43' id='340b2716'/>
    <pointer-type-def type-id='a1197f45' id='75acb6ec'/>
    <pointer-type-def type-id='6df55faf' id='232a1dd7'/>
    <pointer-type-def type-id='b4312f8d' id='40ce088d'/>
    <pointer-type-def type-id='002a65f8' id='2b0627a5'/>
    <pointer-type-def type-id='2de3617e' id='d8cd7858'/>
    <pointer-type-def type-id='a8db7af7' id='52e30a03'/>
    <pointer-type-def type-id='ac67fdb9' id='ebee97ed'/>
    <pointer-type-def type-id='c039af2e' id='debb4ee8'/>
    <pointer-type-def type-id='48b5725f' id='eaa32e2f'/>
    <pointer-type-def type-id='f588b6ce' id='ee703720'/>
    <type-decl name='void' id='48b5725f'/>
    <function-decl name='dlocki_abandon' mangled-name='dlocki_abandon' visibility='default' binding='global' elf-symbol-id='dlocki_abandon'>
      <parameter type-id='50c838d4'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_abandon' mangled-name='dlock_abandon' visibility='default' binding='global' elf-symbol-id='dlock_abandon'>
      <parameter type-id='50c838d4'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_acquire_all' mangled-name='dlock_acquire_all' visibility='default' binding='global' elf-symbol-id='dlock_acquire_all'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='13956559'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='6798543c'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlocki_async_acquire' mangled-name='dlocki_async_acquire' visibility='default' binding='global' elf-symbol-id='dlocki_async_acquire'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='6798543c'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlocki_async_release' mangled-name='dlocki_async_release' visibility='default' binding='global' elf-symbol-id='dlocki_async_release'>
      <parameter type-id='50c838d4'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlocki_async_then' mangled-name='dlocki_async_then' visibility='default' binding='global' elf-symbol-id='dlocki_async_then'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='1507de3d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlocki_async_wait' mangled-name='dlocki_async_wait' visibility='default' binding='global' elf-symbol-id='dlocki_async_wait'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='c894953d'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlocki_ref_get' mangled-name='dlocki_ref_get' visibility='default' binding='global' elf-symbol-id='dlocki_ref_get'>
      <parameter type-id='c9ac3f4c'/>
      <parameter type-id='2b0627a5'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlocki_ref_acquire' mangled-name='dlocki_ref_acquire' visibility='default' binding='global' elf-symbol-id='dlocki_ref_acquire'>
      <parameter type-id='b7b65286'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='6798543c'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlocki_loss_report' mangled-name='dlocki_loss_report' visibility='default' binding='global' elf-symbol-id='dlocki_loss_report'>
      <parameter type-id='b7b65286'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='6798543c'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlocki_draw' mangled-name='dlocki_draw' visibility='default' binding='global' elf-symbol-id='dlocki_draw'>
      <parameter type-id='b7b65286'/>
      <return type-id='8f92235e'/>
    </function-decl>
    <function-decl name='dlock_release_all' mangled-name='dlock_release_all' visibility='default' binding='global' elf-symbol-id='dlock_release_all'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='b59d7dce'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_close' mangled-name='dlock_close' visibility='default' binding='global' elf-symbol-id='dlock_close'>
      <parameter type-id='ed4b6271'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlocki_is_inherited' mangled-name='dlocki_is_inherited' visibility='default' binding='global' elf-symbol-id='dlocki_is_inherited'>
      <parameter type-id='b7b65286'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_forget' mangled-name='dlock_forget' visibility='default' binding='global' elf-symbol-id='dlock_forget'>
      <parameter type-id='50c838d4'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_move' mangled-name='dlock_move' visibility='default' binding='global' elf-symbol-id='dlock_move'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='50c838d4'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_inspect' mangled-name='dlock_inspect' visibility='default' binding='global' elf-symbol-id='dlock_inspect'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='056ea771'/>
      <parameter type-id='394ade95'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_inspect_seat' mangled-name='dlock_inspect_seat' visibility='default' binding='global' elf-symbol-id='dlock_inspect_seat'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='3ff5601b'/>
      <parameter type-id='056ea771'/>
      <parameter type-id='394ade95'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_inspect_start' mangled-name='dlock_inspect_start' visibility='default' binding='global' elf-symbol-id='dlock_inspect_start'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='056ea771'/>
      <parameter type-id='1507de3d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_break' mangled-name='dlock_break' visibility='default' binding='global' elf-symbol-id='dlock_break'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='394ade95'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_break_force' mangled-name='dlock_break_force' visibility='default' binding='global' elf-symbol-id='dlock_break_force'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='394ade95'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_server_command' mangled-name='dlock_server_command' visibility='default' binding='global' elf-symbol-id='dlock_server_command'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='26a90f95'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='394ade95'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_stats_get' mangled-name='dlock_stats_get' visibility='default' binding='global' elf-symbol-id='dlock_stats_get'>
      <parameter type-id='c9ac3f4c'/>
      <parameter type-id='340b2716'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_list' mangled-name='dlock_list' visibility='default' binding='global' elf-symbol-id='dlock_list'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='459f4f2a'/>
      <parameter type-id='eaa32e2f'/>
      <parameter type-id='394ade95'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_is_pending' mangled-name='dlock_is_pending' visibility='default' binding='global' elf-symbol-id='dlock_is_pending'>
      <parameter type-id='f7a76237'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_fd' mangled-name='dlock_fd' visibility='default' binding='global' elf-symbol-id='dlock_fd'>
      <parameter type-id='ed4b6271'/>
      <return type-id='95e97e5e'/>
    </function-decl>
    <function-decl name='dlock_process' mangled-name='dlock_process' visibility='default' binding='global' elf-symbol-id='dlock_process'>
      <parameter type-id='ed4b6271'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_once_begin' mangled-name='dlock_once_begin' visibility='default' binding='global' elf-symbol-id='dlock_once_begin'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='9da381c4'/>
      <return type-id='95e97e5e'/>
    </function-decl>
    <function-decl name='dlock_once_finish' mangled-name='dlock_once_finish' visibility='default' binding='global' elf-symbol-id='dlock_once_finish'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='9da381c4'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlocki_open' mangled-name='dlocki_open' visibility='default' binding='global' elf-symbol-id='dlocki_open'>
      <parameter type-id='80f4b756'/>
      <parameter type-id='03efae6c'/>
      <parameter type-id='394ade95'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='95e97e5e'/>
      <return type-id='ed4b6271'/>
    </function-decl>
    <function-decl name='dlocki_plain' mangled-name='dlock_open' visibility='default' binding='global' elf-symbol-id='dlock_open'>
      <parameter type-id='80f4b756'/>
      <parameter type-id='03efae6c'/>
      <parameter type-id='394ade95'/>
      <return type-id='ed4b6271'/>
    </function-decl>
    <function-decl name='dlock_sizeof' mangled-name='dlock_sizeof' visibility='default' binding='global' elf-symbol-id='dlock_sizeof'>
      <parameter type-id='80f4b756'/>
      <return type-id='b59d7dce'/>
    </function-decl>
    <function-decl name='dlock_cause' mangled-name='dlock_cause' visibility='default' binding='global' elf-symbol-id='dlock_cause'>
      <parameter type-id='f7a76237'/>
      <return type-id='95e97e5e'/>
    </function-decl>
    <function-decl name='dlock_progress_get' mangled-name='dlock_progress_get' visibility='default' binding='global' elf-symbol-id='dlock_progress_get'>
      <parameter type-id='f7a76237'/>
      <parameter type-id='686c6828'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_remaining_ms' mangled-name='dlock_remaining_ms' visibility='default' binding='global' elf-symbol-id='dlock_remaining_ms'>
      <parameter type-id='f7a76237'/>
      <return type-id='9da381c4'/>
    </function-decl>
    <function-decl name='dlock_is_acquired' mangled-name='dlock_is_acquired' visibility='default' binding='global' elf-symbol-id='dlock_is_acquired'>
      <parameter type-id='f7a76237'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_is_degraded' mangled-name='dlock_is_degraded' visibility='default' binding='global' elf-symbol-id='dlock_is_degraded'>
      <parameter type-id='f7a76237'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_fence' mangled-name='dlock_fence' visibility='default' binding='global' elf-symbol-id='dlock_fence'>
      <parameter type-id='f7a76237'/>
      <return type-id='9c313c2d'/>
    </function-decl>
    <function-decl name='dlock_seat' mangled-name='dlock_seat' visibility='default' binding='global' elf-symbol-id='dlock_seat'>
      <parameter type-id='f7a76237'/>
      <return type-id='3ff5601b'/>
    </function-decl>
    <function-decl name='dlock_owner' mangled-name='dlock_owner' visibility='default' binding='global' elf-symbol-id='dlock_owner'>
      <parameter type-id='f7a76237'/>
      <return type-id='80f4b756'/>
    </function-decl>
    <function-decl name='dlock_key' mangled-name='dlock_key' visibility='default' binding='global' elf-symbol-id='dlock_key'>
      <parameter type-id='f7a76237'/>
      <return type-id='80f4b756'/>
    </function-decl>
    <function-decl name='dlock_why' mangled-name='dlock_why' visibility='default' binding='global' elf-symbol-id='dlock_why'>
      <parameter type-id='f7a76237'/>
      <return type-id='02b55964'/>
    </function-decl>
    <function-decl name='dlocki_is_delayed' mangled-name='dlocki_is_delayed' visibility='default' binding='global' elf-symbol-id='dlocki_is_delayed'>
      <parameter type-id='f7a76237'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlocki_scope_end' mangled-name='dlocki_scope_end' visibility='default' binding='global' elf-symbol-id='dlocki_scope_end'>
      <parameter type-id='50c838d4'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_acquire' mangled-name='dlock_acquire' visibility='default' binding='global' elf-symbol-id='dlock_acquire'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='6798543c'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_acquire_start' mangled-name='dlock_acquire_start' visibility='default' binding='global' elf-symbol-id='dlock_acquire_start'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='6798543c'/>
      <parameter type-id='1507de3d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_adopt' mangled-name='dlock_adopt' visibility='default' binding='global' elf-symbol-id='dlock_adopt'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='6798543c'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_extend' mangled-name='dlock_extend' visibility='default' binding='global' elf-symbol-id='dlock_extend'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='9da381c4'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_extend_start' mangled-name='dlock_extend_start' visibility='default' binding='global' elf-symbol-id='dlock_extend_start'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='9da381c4'/>
      <parameter type-id='1507de3d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_release' mangled-name='dlock_release' visibility='default' binding='global' elf-symbol-id='dlock_release'>
      <parameter type-id='50c838d4'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_release_start' mangled-name='dlock_release_start' visibility='default' binding='global' elf-symbol-id='dlock_release_start'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='1507de3d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_release_after' mangled-name='dlock_release_after' visibility='default' binding='global' elf-symbol-id='dlock_release_after'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='9da381c4'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_cancel' mangled-name='dlock_cancel' visibility='default' binding='global' elf-symbol-id='dlock_cancel'>
      <parameter type-id='50c838d4'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_stop' mangled-name='dlock_stop' visibility='default' binding='global' elf-symbol-id='dlock_stop'>
      <parameter type-id='ed4b6271'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <function-decl name='dlock_watch' mangled-name='dlock_watch' visibility='default' binding='global' elf-symbol-id='dlock_watch'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='056ea771'/>
      <parameter type-id='6798543c'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_watch_start' mangled-name='dlock_watch_start' visibility='default' binding='global' elf-symbol-id='dlock_watch_start'>
      <parameter type-id='ed4b6271'/>
      <parameter type-id='50c838d4'/>
      <parameter type-id='80f4b756'/>
      <parameter type-id='056ea771'/>
      <parameter type-id='6798543c'/>
      <parameter type-id='1507de3d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_code_text' mangled-name='dlock_code_text' visibility='default' binding='global' elf-symbol-id='dlock_code_text'>
      <parameter type-id='95e97e5e'/>
      <return type-id='80f4b756'/>
    </function-decl>
    <function-decl name='dlock_version' mangled-name='dlock_version' visibility='default' binding='global' elf-symbol-id='dlock_version'>
      <return type-id='95e97e5e'/>
    </function-decl>
    <class-decl name='dlock_factory' is-struct='yes' visibility='default' is-declaration-only='yes' id='b8ededb9'/>
    <class-decl name='dlocki_gate' is-struct='yes' visibility='default' is-declaration-only='yes' id='6df55faf'/>
    <function-decl name='dlock_token_is_cancelled' mangled-name='dlock_token_is_cancelled' visibility='default' binding='global' elf-symbol-id='dlock_token_is_cancelled'>
      <parameter type-id='c393924d'/>
      <return type-id='c894953d'/>
    </function-decl>
    <function-decl name='dlock_token_cancel' mangled-name='dlock_token_cancel' visibility='default' binding='global' elf-symbol-id='dlock_token_cancel'>
      <parameter type-id='75acb6ec'/>
      <return type-id='48b5725f'/>
    </function-decl>
    <class-decl name='dlocki_record' is-struct='yes' visibility='default' is-declaration-only='yes' id='b4312f8d'/>
    <function-type id='f37b8e1d'>
      <parameter type-id='2ce1a13e'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='c894953d'/>
    </function-type>
    <function-type id='2de3617e'>
      <parameter type-id='26a90f95'/>
      <parameter type-id='26a90f95'/>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='48b5725f'/>
    </function-type>
    <function-type id='a8db7af7'>
      <parameter type-id='1a116766'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='48b5725f'/>
    </function-type>
    <function-type id='aa6cef89'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='c894953d'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='48b5725f'/>
    </function-type>
    <function-type id='ac67fdb9'>
      <parameter type-id='50c838d4'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='48b5725f'/>
    </function-type>
    <function-type id='c039af2e'>
      <parameter type-id='eaa32e2f'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='48b5725f'/>
    </function-type>
    <function-type id='f588b6ce'>
      <parameter type-id='b59d7dce'/>
      <parameter type-id='eaa32e2f'/>
      <return type-id='eaa32e2f'/>
    </function-type>
  </abi-instr>
  <abi-instr address-size='64' path='tools/abi/constants.c' language='LANG_C11'>
    <enum-decl name='dlock_cause_kind' id='b0bd922a'>
      <underlying-type type-id='9cac1fee'/>
      <enumerator name='DLOCK_CAUSE_NONE' value='0'/>
      <enumerator name='DLOCK_CAUSE_OTHER' value='1'/>
      <enumerator name='DLOCK_CAUSE_NO_SCRIPTS' value='2'/>
      <enumerator name='DLOCK_CAUSE_NO_TIME' value='3'/>
      <enumerator name='DLOCK_CAUSE_DENIED' value='4'/>
      <enumerator name='DLOCK_CAUSE_WRONG_TYPE' value='5'/>
      <enumerator name='DLOCK_CAUSE_NO_EXPIRY' value='6'/>
      <enumerator name='DLOCK_CAUSE_SERVER_FULL' value='7'/>
      <enumerator name='DLOCK_CAUSE_FEW_REPLICAS' value='8'/>
      <enumerator name='DLOCK_CAUSE_FAILOVER' value='9'/>
    </enum-decl>
    <enum-decl name='dlock_code' id='5f1dc041'>
      <underlying-type type-id='9cac1fee'/>
      <enumerator name='DLOCK_OK' value='0'/>
      <enumerator name='DLOCK_BUSY' value='1'/>
      <enumerator name='DLOCK_TIMEOUT' value='2'/>
      <enumerator name='DLOCK_CANCELLED' value='3'/>
      <enumerator name='DLOCK_LOST' value='4'/>
      <enumerator name='DLOCK_UNREACHABLE' value='5'/>
      <enumerator name='DLOCK_REFUSED' value='6'/>
      <enumerator name='DLOCK_PROTOCOL' value='7'/>
      <enumerator name='DLOCK_MEMORY' value='8'/>
      <enumerator name='DLOCK_ARGUMENT' value='9'/>
    </enum-decl>
    <enum-decl name='dlock_event_kind' id='72e9b417'>
      <underlying-type type-id='9cac1fee'/>
      <enumerator name='DLOCK_EVENT_CONNECTED' value='1'/>
      <enumerator name='DLOCK_EVENT_DISCONNECTED' value='2'/>
      <enumerator name='DLOCK_EVENT_WAITING' value='3'/>
      <enumerator name='DLOCK_EVENT_ACQUIRED' value='4'/>
      <enumerator name='DLOCK_EVENT_NOT_ACQUIRED' value='5'/>
      <enumerator name='DLOCK_EVENT_RENEWED' value='6'/>
      <enumerator name='DLOCK_EVENT_RELEASED' value='7'/>
      <enumerator name='DLOCK_EVENT_LOST' value='8'/>
      <enumerator name='DLOCK_EVENT_MUTE' value='9'/>
    </enum-decl>
    <enum-decl name='dlock_mode' id='438760f7'>
      <underlying-type type-id='9cac1fee'/>
      <enumerator name='DLOCK_MODE_EXCLUSIVE' value='0'/>
      <enumerator name='DLOCK_MODE_READER' value='1'/>
      <enumerator name='DLOCK_MODE_SEAT' value='2'/>
    </enum-decl>
    <enum-decl name='macros' id='2eb02025'>
      <underlying-type type-id='9cac1fee'/>
      <enumerator name='FOREVER' value='-1'/>
      <enumerator name='NO_ABSTAIN' value='-1'/>
      <enumerator name='SHARED' value='-1'/>
      <enumerator name='ONCE_DEFAULT' value='0'/>
      <enumerator name='ONCE_FORGET' value='0'/>
      <enumerator name='LISTED_MAX' value='500'/>
    </enum-decl>
    <type-decl name='unnamed-enum-underlying-type-32' is-anonymous='yes' size-in-bits='32' alignment-in-bits='32' id='9cac1fee'/>
    <qualified-type-def type-id='b0bd922a' const='yes' id='eb05534e'/>
    <qualified-type-def type-id='5f1dc041' const='yes' id='412388b5'/>
    <qualified-type-def type-id='72e9b417' const='yes' id='7c9d9093'/>
    <qualified-type-def type-id='438760f7' const='yes' id='a3be1973'/>
    <qualified-type-def type-id='2eb02025' const='yes' id='4279db81'/>
    <var-decl name='abi_code' type-id='412388b5' mangled-name='abi_code' visibility='default' elf-symbol-id='abi_code'/>
    <var-decl name='abi_cause' type-id='eb05534e' mangled-name='abi_cause' visibility='default' elf-symbol-id='abi_cause'/>
    <var-decl name='abi_mode' type-id='a3be1973' mangled-name='abi_mode' visibility='default' elf-symbol-id='abi_mode'/>
    <var-decl name='abi_event' type-id='7c9d9093' mangled-name='abi_event' visibility='default' elf-symbol-id='abi_event'/>
    <var-decl name='abi_macro' type-id='4279db81' mangled-name='abi_macro' visibility='default' elf-symbol-id='abi_macro'/>
  </abi-instr>
</abi-corpus>
