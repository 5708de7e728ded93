package schemas

// DeleteVersion plans to delete a version, which it returns. A permanent deletion must follow a soft one.
func (s *State) DeleteVersion(subject string, number int32, permanent bool) (Version, []Record, error) {
	filter := WithDeleted
	if number == Latest && !permanent {
		filter = Live
	}
	v, err := s.Version(subject, number, filter)
	switch {
	case err != nil:
		return v, nil, err
	case permanent && !v.Deleted:
		return v, nil, Errorf(VersionNotSoftDeleted, "version %d of subject %q must be soft-deleted first", v.Number, subject)
	case permanent:
		return v, s.tombstones(v.key()), s.checkDeletion(WithDeleted, v)
	case v.Deleted:
		return v, nil, Errorf(VersionSoftDeleted, "version %d of subject %q is already soft-deleted", v.Number, subject)
	}
	v.Deleted = true
	return v, []Record{v.record()}, s.checkDeletion(Live, v)
}

// DeleteSubject plans to delete a subject's config and its versions, which it returns. A permanent deletion must follow a soft one, and
// also deletes the mode.
func (s *State) DeleteSubject(subject string, permanent bool) ([]Version, []Record, error) {
	all, err := s.Versions(subject, WithDeleted)
	live := s.versions(subject, Live)
	switch {
	case err != nil:
		return nil, nil, err
	case permanent && len(live) > 0:
		return nil, nil, Errorf(SubjectNotSoftDeleted, "subject %q must be soft-deleted first", subject)
	case !permanent && len(live) == 0:
		return nil, nil, Errorf(SubjectSoftDeleted, "subject %q is already soft-deleted", subject)
	}
	var records []Record
	if _, set := s.configs[subject]; set {
		records = s.tombstones(key{Type: keyConfig, Subject: subject})
	}
	deletion := key{Type: keyDeleteSubject, Subject: subject}
	if !permanent {
		return live, append(records, deletion.record(deleteSubjectValue{subject, all[len(all)-1].Number})), s.checkDeletion(Live, live...)
	}
	if _, set := s.modes[subject]; set {
		records = append(records, s.tombstones(key{Type: keyMode, Subject: subject})...)
	}
	for _, v := range all {
		records = append(records, s.tombstones(v.key())...)
	}
	return all, append(records, s.tombstones(deletion)...), s.checkDeletion(WithDeleted, all...)
}

// checkDeletion checks the mode and the referrers. A soft-deleted referrer prevents a permanent deletion: its id is still served, and
// would change its meaning if the version's number were used again.
func (s *State) checkDeletion(referrers Filter, versions ...Version) error {
	subject := versions[0].Subject
	if err := s.CheckMode(subject); err != nil {
		return err
	}
	if by := s.Referrers(referrers, versions...); len(by) > 0 {
		return Errorf(Referenced, "version %d of subject %q refers to subject %q, and must be deleted in the same way first",
			by[0].Number, by[0].Subject, subject)
	}
	return nil
}
